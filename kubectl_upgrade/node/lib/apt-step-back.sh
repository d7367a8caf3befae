# How restart-kubelet goes back with apt.

family=apt
include package-manager apt apt-world step-back
