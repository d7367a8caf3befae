"""Finds what is worse than before the run, in the whole cluster and on one node."""
