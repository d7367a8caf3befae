"""Runs a repair plan."""
