"""Observes what a run does to the cluster, for its result and its report. Nothing here stops a run."""
