"""Checks of kubeadm's configuration, and of manual edits that an upgrade would overwrite."""
