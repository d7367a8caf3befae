"""Runs scripts on nodes over ssh, in persistent sessions."""
