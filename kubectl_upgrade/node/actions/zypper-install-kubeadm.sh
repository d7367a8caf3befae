#!/bin/sh
# Install kubeadm VERSION (1.35.4) with zypper, from the repository of its minor LINE (v1.35). The last argument may be
# `back`: an upgrade is taken back, and the package may become older.

family=zypper
lib=${0%/*}/../lib
. "$lib/action.sh"
include package-manager zypper install-packages

install_kubeadm "$@"
