# The backups on this control plane, the newest first: `backup NAME SECONDS KIB OBJECTS APISERVER ETCD [emulating]`, or
# `incomplete NAME SECONDS KIB` for one that was interrupted or is being written. OBJECTS is yes if it has kubeadm's objects from the
# API. APISERVER and ETCD are the images in its manifests, or `-`. `emulating`: its API server emulates an earlier minor.
# A backup that belongs to no upgrade also has a line `on-demand NAME`, and one whose run uploaded its files `uploads NAME`.

include static-pod

backups=/var/backups/upgrade-cp
# A fact may take 30 seconds and print 256 KiB. A rollback needs only the last upgrade's backup, so only the newest are opened.
max_opened=100
max_listed=1000

# saved_manifest COMPONENT: print its manifest from the backup in `directory`.
saved_manifest() {
    tar --extract --to-stdout --file "$directory/kubernetes.tar" "${manifests#/}/$1.yaml" 2>/dev/null
}

# saved_image COMPONENT: print the image in that manifest.
saved_image() {
    saved_manifest "$1" | manifest_image "$1" - | tr -d ' ' | cut -c 1-300
}

# Print `SECONDS NAME` for each directory, the newest first. The limit applies to each kind, because on-demand backups can pile up.
newest_directories() {
    local seconds name kind
    find "$backups" -mindepth 1 -maxdepth 1 -type d -printf '%T@ %f\n' 2>/dev/null | sort -rn | while read -r seconds name; do
        if [ -e "$backups/$name/.on-demand" ]; then kind=on-demand; else kind=run; fi
        printf '%s\n' "$kind $seconds $name"
    done | awk -v limit="$max_listed" '++listed[$1] <= limit { sub(/^[^ ]* /, ""); print }'
}

of_runs=0 on_demand=0
newest_directories |
    while read -r _ name; do
        # Skip directories that this tool has not created.
        case $name in *[!0-9A-Za-z.-]*) continue ;; ????????-v*) ;; *) continue ;; esac
        directory=$backups/$name
        kib=$(du -sk "$directory" 2>/dev/null | cut -f 1)
        # A run may be renaming the directory at this moment.
        seconds=$(stat -c %Y "$directory/SHA256SUMS" 2>/dev/null || stat -c %Y "$directory" 2>/dev/null) && [ -n "$kib" ] || continue
        [ ! -e "$directory/.on-demand" ] || echo "on-demand $name"
        [ ! -e "$directory/.uploads" ] || echo "uploads $name"
        if [ "${name%.partial}" != "$name" ] || [ ! -e "$directory/SHA256SUMS" ]; then
            echo "incomplete $name $seconds $kib"
            continue
        fi
        # Counted separately, so that on-demand backups never hide the one that a rollback needs.
        if [ -e "$directory/.on-demand" ]; then count=$((on_demand += 1)); else count=$((of_runs += 1)); fi
        objects=no apiserver='' etcd='' emulating=''
        if [ "$count" -le "$max_opened" ]; then
            case $(tar --list --file "$directory/kubernetes.tar" 2>/dev/null) in *var/lib/kubelet/upgrade-cp-objects*) objects=yes ;; esac
            apiserver=$(saved_image kube-apiserver)
            etcd=$(saved_image etcd)
            case $(saved_manifest kube-apiserver) in *--emulated-version=*) emulating=' emulating' ;; esac
        fi
        echo "backup $name $seconds $kib $objects ${apiserver:--} ${etcd:--}$emulating"
    done
