# For each IMAGE (registry.k8s.io/etcd:3.5.32-0), concurrently: whether the container runtime has it, or else whether the registry
# that the runtime would pull from has it. Nothing is pulled.
# Time limit: 45 s.
# Prints `here IMAGE`, `offered IMAGE`, or `STATE IMAGE WHY`. STATE is `absent`, `unknown`, `guarded` if the registry wants
# credentials that the runtime may have, or `unauthorized` if the runtime is known to have none.

include common container-runtime containerd-settings registry registry-logins

answer_seconds=4

# fits TEXT PATTERN: does the pattern match the whole text, of at most 256 characters? The length is checked separately, because
# grep is slow with counted repetitions.
fits() {
    case $1 in *[!A-Za-z0-9._:/-]*) return 1 ;; esac
    [ "${#1}" -le 256 ] && printf '%s' "$1" | grep -Exq -e "$2"
}

# is_among IMAGE FULL_NAMES: is the image's full name in this list of words?
is_among() {
    local name wanted
    wanted=$(full_image_name "$1")
    for name in $2; do [ "$name" != "$wanted" ] || return 0; done
    return 1
}

# present_images IMAGE…: print the full names of those that are on this node. ctr accepts several filters in one call.
present_images() {
    local image
    if [ "$client" = ctr ]; then
        # shellcheck disable=SC2046 # a list of words
        run_image_client ls -q $(for image; do printf 'name==' && full_image_name "$image"; done) 2>/dev/null
    else
        for image; do has_image "$image" && full_image_name "$image" & done
        wait
    fi
}

# find_image IMAGE: print its line, with a single write, because the lookups run concurrently. `present` lists the images that are
# on this node, and `public` those that the registry is already known to offer.
find_image() {
    if is_among "$1" "$present"; then
        echo "here $1"
    elif is_among "$1" "$public" || registry_has "$(full_image_name "${1%:*}")" "${1##*:}" "$answer_seconds"; then
        echo "offered $1"
    elif [ "${answer-}" = guarded ] && runtime_lacks_login "$(full_image_name "$1")"; then
        echo "unauthorized $1 $message"
    else
        echo "${answer:-unknown} $1 ${message:-no registry was queried}"
    fi
}

[ "$#" -gt 0 ] || die "no image was specified"
for image; do
    fits "$image" '[a-z0-9][a-z0-9.-]*(:[0-9]{1,5})?(/[a-z0-9][a-z0-9._-]*)+:[A-Za-z0-9_][A-Za-z0-9._-]*' ||
        die "not an image with a tag: $image"
done
find_runtime
# shellcheck disable=SC2034 # registry.sh reads it
hosts_roots=$(hosts_directories)
export_runtime_proxies
present=$(present_images "$@")
missing=$(for image; do is_among "$image" "$present" || full_image_name "$image"; done)
# shellcheck disable=SC2086 # a list of words
public=$(set -- $missing && [ "$#" -gt 1 ] && public_images "$@")
{
    for image; do find_image "$image" & done
    wait
} | sort
