#!/bin/sh
# Install kubeadm VERSION (1.35.4) with dnf, from the repository of its minor LINE (v1.35). The last argument may be
# `back`: an upgrade is taken back, and the package may become older.

family=dnf
lib=${0%/*}/../lib
. "$lib/action.sh"
include package-manager dnf install-packages

install_kubeadm "$@"
