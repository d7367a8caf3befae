"""Checks of the target version, and of the APIs, flags and feature gates that it has removed."""
