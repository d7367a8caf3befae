"""Checks of the packages and images that nodes have, and of those that they must download."""
