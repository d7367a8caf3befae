#!/bin/sh
# Download kubeadm, kubelet and kubectl VERSION (1.35.4) with apt from the repository of the minor LINE (v1.35), and the package
# of the installed kubelet, so that it can be restored. Nothing is installed. The last argument `back` allows a downgrade.

. "${0%/*}/../lib/action.sh"
include apt-sandbox fetch-packages

fetch_packages "$@"
