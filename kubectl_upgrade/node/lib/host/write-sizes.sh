# How much an upgrade writes to this node. The new version is taken to be as large as the installed one. The check disk-room adds
# these sizes up, and actions use the same ones before they write.

include container-runtime node-binaries probe-cache static-pod unused-images

# What we ask for beyond the estimates: for logs, package indexes, larger releases, and packages that are less compressed.
reserve_kib=$((256 << 10))

_kubelet_kib() {
    echo $(($(stat -L -c %s "$(kubelet_binary)" 2>/dev/null || echo 0) >> 10))
}

# Print what an installation adds for a moment: two binaries are written before the old ones are deleted.
installation_kib() {
    echo $((2 * $(_kubelet_kib)))
}

# imported_kib BYTES: print what containerd needs for an image with layers of this size, which it stores both as they are and unpacked.
# Compressed layers grow to three times their size, but Kubernetes' images only to about 80 MiB.
imported_kib() {
    local stored=$(($1 >> 10)) unpacked
    unpacked=$((3 * stored < 81920 ? 3 * stored : 81920))
    echo $((stored + (stored > unpacked ? stored : unpacked)))
}

# image_kib NAME IMAGES: print what another version of an image such as etcd needs. IMAGES is the output of kubernetes_images. Call
# find_runtime first.
image_kib() {
    local bytes
    bytes=$(printf '%s\n' "$2" | sed -n "s/^$1:[^ ]* //p" | sort -n | tail -n 1)
    case $1,$bytes,$endpoint in
        pause,*) echo 1024 ;;
        *,,*) imported_kib $((25 << 20)) ;;
        *containerd*) imported_kib "$bytes" ;;
        *) echo $((bytes >> 10)) ;; # other runtimes keep and report only the unpacked layers
    esac
}

# Print how many KiB an error message asks the operator to free, in addition to the write that does not fit. The checks only
# sample the workers of a large cluster, so on a worker this covers everything else that the hop writes, including the old and the
# new CoreDNS.
advised_reserve_kib() {
    if [ -e "$manifests/kube-apiserver.yaml" ]; then
        echo "$reserve_kib"
    else
        report_write_sizes | awk '
            $2 ~ /^(packages|installation|kube-proxy|reserve)$/ { kib += $3 }
            $2 == "coredns" { kib += 2 * $3 }
            END { print kib }'
    fi
}

# Print `size WHAT KIB` for each kind of write, and `image NAME:TAG` for those of Kubernetes' images that are here.
report_write_sizes() {
    local endpoint image_endpoint client images name data_directory
    find_runtime
    images=$(kubernetes_images 3)
    print_lines "$images" | sed 's/ .*//; s/^/image /'
    for name in kube-apiserver kube-controller-manager kube-scheduler kube-proxy etcd coredns; do
        echo "size $name $(image_kib "$name" "$images")"
    done
    # Unless they are downloaded already: four packages (three new ones and the old kubelet's), each a third of the size of a
    # binary, plus two unpacked binaries (kubeadm and the kubelet). That makes 10/3 of the kubelet's size.
    if ! ls /var/lib/upgrade-cp/keep-*/kubeadm >/dev/null 2>&1; then
        echo "size packages $(($(_kubelet_kib) * 10 / 3))"
    fi
    echo "size installation $(installation_kib)"
    echo "size reserve $reserve_kib"
    data_directory=$(host_path etcd "$(manifest_flag etcd data-dir)")
    if [ -d "$data_directory/member" ]; then
        timeout "$((3 * SLOWNESS))" du -sk "$data_directory/" 2>/dev/null | awk '{ print "size etcd-data", $1 }'
    fi
}
