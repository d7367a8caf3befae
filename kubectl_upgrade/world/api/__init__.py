"""Connects to the API server as client-go does, and sends requests to it."""
