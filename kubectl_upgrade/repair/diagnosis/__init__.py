"""Decides from the state of the nodes what is broken, and which repair fixes it."""
