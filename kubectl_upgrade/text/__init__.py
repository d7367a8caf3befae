"""Formats text for users, redacts secrets in it, and parses durations and quantities."""
