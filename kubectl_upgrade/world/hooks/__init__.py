"""Finds and runs the operator's hooks."""
