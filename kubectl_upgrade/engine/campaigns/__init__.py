"""Campaigns and waves: an `apply` that a scheduler can repeat, on one cluster or on many."""
