"""Checks of container runtimes."""
