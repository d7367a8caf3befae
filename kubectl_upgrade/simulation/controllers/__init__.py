"""Simulates what Kubernetes does by itself: its controllers, the scheduler and the kubelets."""
