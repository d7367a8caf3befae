"""Explains a plan to its reviewer: what it does, how long it takes, and what is unusual about it."""
