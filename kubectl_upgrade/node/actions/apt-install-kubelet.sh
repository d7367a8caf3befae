#!/bin/sh
# Install kubelet VERSION (1.35.4) with apt, and kubectl where it is installed. First check that the new kubelet knows
# every flag that this node starts it with. The old kubelet runs on until it is restarted. The last argument may be
# `back`: an upgrade is taken back, and a package may become older.

family=apt
lib=${0%/*}/../lib
. "$lib/action.sh"
include package-manager apt-world kubelet-flags install-packages

install_kubelet "$@"
