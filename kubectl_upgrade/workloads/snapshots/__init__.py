"""Takes snapshots of a cluster before and after a run, and compares them for the run's result."""
