# How restart-kubelet goes back with zypper.

family=zypper
include package-manager rpm zypper step-back
