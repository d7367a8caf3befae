"""Stores the state of the cluster before a run, so that any client of that run can compare with it."""
