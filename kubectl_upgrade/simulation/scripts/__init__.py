"""Simulates the scripts in node/: what facts print, and what actions do."""
