"""Steps that maintain a node without changing its Kubernetes version."""
