"""Facts about Cluster API and machine-controller, which replace nodes instead of upgrading them."""
