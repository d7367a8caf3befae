"""Runs actions, hooks and tests for a node, and fences nodes against other runs."""
