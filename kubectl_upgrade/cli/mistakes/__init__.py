"""Mistakes on the command line: finding them, and saying what to type instead."""
