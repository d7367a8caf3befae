# Import images into containerd, and pin them, so that the kubelet's garbage collection keeps them. Call find_runtime first.

include common container-runtime containerd-settings cri time-limits

# the label with which containerd marks a pinned image
_runtime_pin=io.cri-containerd.pinned
# the label that marks a pin as ours; its value is the last Kubernetes version that needed the image
_own_pin=upgrade-cp.pinned-for

_ctr_images() {
    with_timeout 900 ctr --address "${endpoint#unix://}" --namespace k8s.io images "$@" </dev/null
}

can_import_images() {
    case $endpoint in *containerd*) command -v ctr >/dev/null ;; *) return 1 ;; esac
}

# _kubelet_sees IMAGE: is the image visible through the CRI? The CRI plugin learns of an import a moment after ctr does.
_kubelet_sees() {
    if [ "$client" = ctr ] && curl_reaches_runtime; then
        with_cri "$image_endpoint" 20 cri_has_image "$1" >/dev/null
    else
        has_image "$1"
    fi
}

# import_image ARCHIVE IMAGE: import an archive, and wait until the kubelet can see the image. The archive names only the tag, so
# the repository is taken from IMAGE.
import_image() {
    local snapshotter in_client=''
    snapshotter=$(containerd_settings | sed -n "s/^ *snapshotter *= *[\"']\([a-z0-9.-]\{1,\}\)[\"'].*/\1/p" | head -n 1)
    # the transfer service of containerd 2 unpacks only into the snapshotters that it was configured for
    if ctr images import --help 2>&1 | grep -q -e --local; then
        in_client=yes
    fi
    _ctr_images import ${in_client:+--local} "--snapshotter=${snapshotter:-overlayfs}" "--base-name=$(full_image_name "${2%:*}")" "$1" &&
        retry_for 20 1 _kubelet_sees "$2"
}

# pin_image IMAGE VERSION: pin the image, and label it as needed by this Kubernetes version. An image that somebody else has
# pinned, such as the sandbox image, is left alone, so that we never unpin it.
pin_image() {
    local name listed
    name=$(full_image_name "$1")
    listed=$(_ctr_images ls "name==$name" 2>/dev/null) || return 1
    case $listed in *"$_own_pin="*) ;; *"$_runtime_pin=pinned"*) return 0 ;; esac
    _ctr_images label "$name" "$_runtime_pin=pinned" "$_own_pin=$2" >/dev/null
}

# unpin_images_before VERSION: remove our pins from the images that only older versions needed, and print their names.
unpin_images_before() {
    local name needed_by
    _ctr_images ls 2>/dev/null | sed -n "s/^\([^ ]*\) .*[ ,]$_own_pin=\(v[^, ]*\).*/\1 \2/p" | while read -r name needed_by; do
        # Keep a pause image: it is tiny, and may have become the runtime's sandbox image since it was pinned.
        case $name in */pause:*) continue ;; esac
        if is_older "$needed_by" "$1" && _ctr_images label "$name" "$_runtime_pin=" "$_own_pin=" >/dev/null; then
            echo "${name##*/}"
        fi
    done
}
