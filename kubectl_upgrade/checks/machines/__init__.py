"""Checks of the nodes that Cluster API or machine-controller replaces."""
