"""Data types for the values that a plan records."""
