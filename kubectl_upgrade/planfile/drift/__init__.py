"""Compares a cluster with the facts that its plan pins."""
