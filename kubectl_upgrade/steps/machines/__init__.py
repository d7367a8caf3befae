"""Steps for nodes that Cluster API or machine-controller replaces."""
