"""Reads and edits the configuration that kubeadm keeps in ConfigMaps."""
