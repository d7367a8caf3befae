"""Decides which pods a drain may evict now, and what their eviction loses."""
