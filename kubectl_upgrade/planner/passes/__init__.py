"""Passes that each add one feature to the stages of a plan. `sequence.py` runs them."""
