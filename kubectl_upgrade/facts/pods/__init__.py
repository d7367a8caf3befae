"""Reads pods, and what decides where they can run and what their eviction costs."""
