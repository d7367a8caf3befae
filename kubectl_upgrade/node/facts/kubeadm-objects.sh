#!/bin/sh
# The objects in the API that kubeadm writes anew in every upgrade: which of their settings would the kubeadm that is installed
# here change, although it is of the version that runs?

include certificates-folder own-apiserver render-manifests kubeadm-objects

server=$(own_apiserver) || exit 1
# shellcheck disable=SC2034 # compare_all reads it
configuration=$(cluster_configuration "$server") || exit 1
find_endpoint || exit 1
# no value shall stand beside a reason why the others are not known
found=$(compare_all) || exit 1
[ -z "$found" ] || printf '%s\n' "$found"
