# Where etcd is external, the new API server is tried on one snapshot of it, taken with the credentials of this node's API
# server. An etcd of the trial's own serves that copy, which proves nothing about the external one.

include container-runtime image-files etcd-member own-manifests render-manifests static-pod

etcd_is_external() {
    [ ! -e "$manifest" ]
}

# Print a flag of the API server that runs on this node.
apiserver_flag() {
    static_pod "$manifests/kube-apiserver.yaml" kube-apiserver | sed -n "s/^word --$1=//p" | head -n 1
}

# Set `member_url`, and `database` to the MiB that it holds. Other programs may use this etcd too, so a follower is chosen if one
# answers: it has less to do than the leader.
find_external_member() {
    local url_of_member found
    authority=$(apiserver_flag etcd-cafile)
    certificate=$(apiserver_flag etcd-certfile)
    key=$(apiserver_flag etcd-keyfile)
    found=$(apiserver_flag etcd-servers | tr ',' '\n' | while read -r url_of_member; do
        curl -q --silent --noproxy '*' --connect-timeout 3 --max-time 10 --cacert "$authority" --cert "$certificate" \
            --key "$key" "$url_of_member/metrics" </dev/null | awk -v url="$url_of_member" '
                $1 == "etcd_server_is_leader" { leader = $2 }
                $1 == "etcd_mvcc_db_total_size_in_bytes" { size = $2 }
                END { if (size) print leader + 0, int(size / 1048576) + 1, url }
            '
    done | sort -n | head -n 1)
    member_url=${found##* }
    database=${found#* }
    database=${database% *}
}

# Write the manifest of the trial's own etcd, with the image that kubeadm names for a local one, and let the API server use it.
write_own_etcd() {
    local images_from image
    images_from=$(image_of "$place/kube-apiserver/manifest")
    image=$("$kubeadm" config images list --kubernetes-version "$version" --image-repository "${images_from%/*}" \
        2>/dev/null </dev/null | grep '/etcd:')
    find_runtime
    has_image "$image" || pull "$image" ||
        not_tried "a copy of the external etcd needs the image $image, which cannot be pulled: $(tail -n 1 "$said" | cut -c 1-300)"
    find_image_files
    mkdir "$place/etcd"
    cat >"$place/etcd/manifest" <<END
spec:
  containers:
  - command:
    - etcd
    - --data-dir=/var/lib/etcd
    - --quota-backend-bytes=-1
    image: $image
    name: etcd
    volumeMounts:
    - mountPath: /var/lib/etcd
      name: etcd-data
  volumes:
  - hostPath:
      path: /var/lib/etcd
    name: etcd-data
END
    sed -i 's,--etcd-servers=.*,--etcd-servers=http://127.0.0.1:2379,' "$place/kube-apiserver/manifest"
}

external_etcdctl() {
    timeout 3000 "$place/etcd/root/usr/local/bin/etcdctl" --endpoints "$member_url" --cacert "$authority" \
        --cert "$certificate" --key "$key" "$@" 2>&1 </dev/null
}

# Take the snapshot and restore it as a cluster of one. An etcd that asks for users keeps asking after that.
copy_external_data() {
    local said
    find_external_member
    said=$(external_etcdctl auth status)
    case $said in
        *"Status: false"*) ;;
        *"Status: true"*) not_tried "the external etcd demands a user, and so would its copy" ;;
        *) not_tried "the API server's user may not take a snapshot of the external etcd: $(last_line "$said")" ;;
    esac
    said=$(external_etcdctl snapshot save "$place/snapshot") ||
        not_tried "$member_url gave no snapshot: $(last_line "$said")"
    said=$(timeout 3000 "$place/etcd/root/usr/local/bin/etcdutl" snapshot restore "$place/snapshot" --data-dir "$place/data" \
        2>&1 </dev/null) || not_tried "$(cat "$place/etcd/image-name") cannot restore the external etcd's data: $(last_line "$said")"
    rm "$place/snapshot"
}

last_line() {
    printf '%s\n' "$1" | tail -n 1 | cut -c 1-300
}
