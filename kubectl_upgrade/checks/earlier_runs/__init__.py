"""Checks of what earlier upgrades have left, and of what a rollback would revert."""
