"""What runs on a cluster: workloads, their replicas, and whether they are healthy."""
