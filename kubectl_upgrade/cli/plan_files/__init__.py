"""Reads and writes the plan files that are named on the command line."""
