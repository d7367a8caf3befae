"""The objects of the simulated API, and their storage."""
