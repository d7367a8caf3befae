"""Summarizes a plan, for the top of its file and for its review."""
