"""Installs this tool's scripts on nodes, and calls them."""
