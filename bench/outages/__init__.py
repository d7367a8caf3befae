"""Measures how long applications are down during an upgrade, by hand and with this tool."""
