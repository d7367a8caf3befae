"""Checks that the client can reach each node, and run its scripts there."""
