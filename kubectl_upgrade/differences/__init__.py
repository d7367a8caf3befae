"""What an upgrade changes in static pod manifests, kubelet configurations and kubeadm's ConfigMaps.

The trials report each document as it is, and as the new kubeadm writes it. `compare` turns one trial's output into
redacted differences, which is the only form that is shown or saved. `summary` groups those of all nodes.
"""
