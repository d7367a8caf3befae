"""Data types for what the facts report about one machine."""
