#!/bin/sh
# What is known of IMAGE… (registry.k8s.io/etcd:3.5.32-0) on this node, each asked at the same time: whether it lies in the
# runtime's store, or else in the registry, asked where the runtime would pull from. Nothing is pulled.

include container-runtime registry

answer_seconds=4

refuse() {
    echo "$1" >&2
    exit 1
}

# A whole word of one line. Its length is limited here, because in a pattern grep needs much time for that.
fits() {
    case $1 in *[!A-Za-z0-9._:/-]*) return 1 ;; esac
    [ "${#1}" -le 256 ] && printf '%s' "$1" | grep -Exq -e "$2"
}

# One line, written at once: others write theirs.
look_for() {
    if has_image "$1"; then
        echo "here $1"
    elif registry_has "$(full_image_name "${1%:*}")" "${1##*:}" "$answer_seconds"; then
        echo "offered $1"
    else
        echo "${answer:-unknown} $1 ${said:-nobody was asked}"
    fi
}

[ "$#" -gt 0 ] || refuse "no image was asked for"
for image; do
    fits "$image" '[a-z0-9][a-z0-9.-]*(:[0-9]{1,5})?(/[a-z0-9][a-z0-9._-]*)+:[A-Za-z0-9_][A-Za-z0-9._-]*' ||
        refuse "this is no image with its tag: $image"
done
find_runtime
# shellcheck disable=SC2034 # registry.sh reads it
folders=$(hosts_directories)
take_runtimes_proxies
{
    for image; do look_for "$image" & done
    wait
} | sort
