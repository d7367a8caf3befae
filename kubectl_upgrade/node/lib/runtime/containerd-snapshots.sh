# Mount an image from containerd's snapshots. `ctr images mount` would do that, but fails in containerd 2.2.0 and 2.2.1
# (https://github.com/containerd/containerd/issues/12549). The caller sets `endpoint` to the URL of containerd's socket. A view is
# containerd's term for a read-only snapshot.

include common time-limits

_ctr() {
    CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS=true timeout "$((900 * SLOWNESS))" ctr \
        --address "${endpoint#unix://}" --namespace k8s.io "$@" </dev/null
    report_timeout "$?" 900 ctr
}

# Print `NAME PLATFORM` for each snapshotter that works. ctr prints the columns TYPE, ID, PLATFORMS and STATUS.
_snapshotters() {
    _ctr plugins ls 2>/dev/null | awk '$1 == "io.containerd.snapshotter.v1" && $4 == "ok" { print $2, $3 }'
}

# _unpacked_layers DIGEST: print `SNAPSHOTTER CHAIN_ID` wherever that image is unpacked for this node's platform, overlayfs first.
# containerd's labels for garbage collection lead from an index to its manifests, their configurations, and their top layers.
# `ctr content ls` prints a blob's digest first, and its labels last, as `KEY=VALUE,KEY=VALUE`. awk follows the labels
# gc.ref.content.* down to each gc.ref.snapshot.SNAPSHOTTER, and prints `SORT_KEY CONFIG_DIGEST SNAPSHOTTER CHAIN_ID`.
_unpacked_layers() {
    local architecture config snapshotter layer
    architecture=$(_snapshotters | sed -n 's,.* linux/\([a-z0-9]*\).*,\1,p' | head -n 1)
    _ctr content ls | awk -v image="$1" '
        function follow(digest,    count, labels, i, pair) {
            count = split(labels_of[digest], labels, ",")
            for (i = 1; i <= count; i++) {
                split(labels[i], pair, "=")
                if (pair[1] ~ /^containerd\.io\/gc\.ref\.content\./) follow(pair[2])
                else if (sub(/^containerd\.io\/gc\.ref\.snapshot\./, "", pair[1])) print pair[1] != "overlayfs", digest, pair[1], pair[2]
            }
        }
        { labels_of[$1] = $NF }
        END { follow(image) }
    ' | sort | while read -r _ config snapshotter layer; do
        case $(_ctr content get "$config" | tr -d ' \t\n') in
            *'"os":"windows"'*) ;;
            *"\"architecture\":\"$architecture\""*) echo "$snapshotter $layer" ;;
        esac
    done
}

# containerd_image_digest IMAGE: print its digest, or nothing if containerd does not have it.
containerd_image_digest() {
    local name="$1" table
    # An image that is pinned by its digest is stored without its tag.
    case $name in *@*) name=$(echo "$name" | sed 's,:[^:/@]*@,@,') ;; esac
    table=$(_ctr images ls "name==\"$name\"") && echo "$table" | awk 'NR == 2 { print $3 }'
}

# mount_containerd_image IMAGE DIRECTORY: mount a view of the image's top layer, or print the error and return 1.
mount_containerd_image() {
    local digest unpacked error='' mounts type source options
    digest=$(containerd_image_digest "$1") || return 1
    if [ -z "$digest" ]; then
        echo "containerd has no image $1"
        return 1
    fi
    unpacked=$(_unpacked_layers "$digest")
    case $unpacked in
        overlayfs\ *) ;;
        *)
            if error=$(_ctr snapshots unpack "$digest" 2>&1); then
                unpacked=$(_unpacked_layers "$digest")
            fi
            ;;
    esac
    if [ -z "$unpacked" ]; then
        echo "containerd cannot unpack $1 for this node's platform: $(last_line "$error")"
        return 1
    fi
    unpacked=$(echo "$unpacked" | head -n 1)
    # Try three times, because the garbage collector may remove the view before it has its label.
    set -- "${unpacked% *}" "${unpacked#* }" "$2"
    mounts=$(_create_view "$@" 2>/dev/null || _create_view "$@" 2>/dev/null || _create_view "$@") || return 1
    # Each line is `mount -t TYPE SOURCE TARGET -o OPTIONS`.
    echo "$mounts" | while read -r _ _ type source _ _ options; do
        mount -t "$type" -o "ro${options:+,$options}" "$source" "$3" || exit 1
    done
}

# _create_view SNAPSHOTTER LAYER DIRECTORY: create a view of the layer, protect it from garbage collection, and print the commands
# that mount it at DIRECTORY.
_create_view() {
    local key mounts
    key=upgrade-cp-$(cat /proc/sys/kernel/random/uuid)
    mounts=$(_ctr snapshots --snapshotter "$1" view --target "$3" "$key" "$2") &&
        _ctr snapshots --snapshotter "$1" label "$key" containerd.io/gc.root=upgrade-cp >/dev/null && echo "$mounts"
}

# Remove all views that were created here, including those of an action that was killed. Only one action runs at a time.
remove_containerd_views() {
    local snapshotter key
    _snapshotters | while read -r snapshotter _; do
        for key in $(_ctr snapshots --snapshotter "$snapshotter" ls 2>/dev/null |
            awk '$1 ~ /^upgrade-cp-/ && $3 == "View" { print $1 }'); do
            _ctr snapshots --snapshotter "$snapshotter" rm "$key" >/dev/null 2>&1
        done
    done
}
