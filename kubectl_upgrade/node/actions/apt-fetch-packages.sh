#!/bin/sh
# Download kubeadm and kubelet VERSION (1.35.4) from the repository of the minor LINE (v1.35), and kubectl if another
# version of it is installed. A later step installs them with apt. Also download the package of the installed kubelet, to go
# back to it. Nothing is installed or configured yet. The third argument `back` marks a rollback: packages may be older then.

family=apt
lib=${0%/*}/../lib
. "$lib/action.sh"
include package-manager apt-world kubelet-flags fetch-packages

fetch_packages "$@"
