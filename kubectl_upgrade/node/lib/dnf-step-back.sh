# How restart-kubelet goes back with dnf.

family=dnf
include package-manager rpm dnf step-back
