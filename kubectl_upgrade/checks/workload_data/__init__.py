"""Checks that workloads keep their data when their pods are evicted."""
