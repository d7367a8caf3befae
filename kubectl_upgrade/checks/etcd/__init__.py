"""Checks of etcd, and of the data in it."""
