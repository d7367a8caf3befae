#!/bin/sh
# Install kubeadm VERSION (1.35.4) with apt, from the repository of its minor LINE (v1.35). The last argument may be
# `back`: an upgrade is taken back, and the package may become older.

family=apt
lib=${0%/*}/../lib
. "$lib/action.sh"
include package-manager apt-world install-packages

install_kubeadm "$@"
