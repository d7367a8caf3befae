"""Checks of what drains and kubelet restarts do to workloads."""
