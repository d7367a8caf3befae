"""Data types for what the API server reports about a cluster."""
