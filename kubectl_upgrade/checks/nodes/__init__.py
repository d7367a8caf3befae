"""Checks of nodes, their machines and their kubelets."""
