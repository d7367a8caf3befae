"""Ends a run: removes what it has set on nodes and in the cluster, and reverts an aborted one."""
