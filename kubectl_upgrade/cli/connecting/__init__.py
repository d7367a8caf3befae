"""Connects to the API server and the nodes, according to the flags and the user's settings."""
