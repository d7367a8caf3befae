"""Finds the nodes of a broken cluster, and reads their state and that of etcd."""
