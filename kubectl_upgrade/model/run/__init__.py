"""Data types for what a run records in its journal and on nodes."""
