"""Waits until nodes and workloads are as healthy as before the run, and stops the run if they do not recover."""
