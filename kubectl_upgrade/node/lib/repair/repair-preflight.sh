# What a node needs in order to start again with new etcd data. prepare-etcd-repair tests it before anything stops.

include etcd-member repair repair-data repair-member repair-ports

fix_manifest="correct that, then $fix_plan_again"

# require_writable DIRECTORY: write to it, or to its nearest parent that exists. A failing disk may still be mounted read-write.
require_writable() {
    local directory="$1" output
    while [ ! -d "$directory" ]; do directory=$(dirname "$directory"); done
    output=$(dd if=/dev/zero of="$directory/.upgrade-cp-test" bs=4k count=1 conv=fsync status=none 2>&1) &&
        rm "$directory/.upgrade-cp-test" && return
    rm -f "$directory/.upgrade-cp-test" 2>/dev/null
    fail "cannot write to $directory: ${output##*: }" \
        "check its file system with findmnt -T $directory, df and dmesg; repair it, then apply again"
}

require_replaceable_data() {
    local directory unsupported
    unsupported=$(unsupported_settings | one_line)
    [ -z "$unsupported" ] ||
        fail "the data of an etcd that runs with $unsupported cannot be replaced" "remove that from $etcd_manifest, then $fix_plan_again"
    for directory in "$data_dir" "$repair_records" "${kubelet_hold%/*}"; do require_writable "$directory"; done
    if [ ! -h "$data_dir/member" ] && mountpoint -q "$data_dir/member"; then
        fail "$data_dir/member is a mount point, so it cannot be renamed" \
            "mount that disk on $data_dir, with its data in a directory named member; then $fix_plan_again"
    fi
    [ "$(kubelet_property LoadState)" != masked ] ||
        fail "the kubelet is masked, so the repair could not start it" "run systemctl unmask kubelet without starting it, then apply again"
}

# require_files COMPONENT IMAGE_ROOT: fail if a hostPath volume of the component is missing, or a file that its settings name is
# neither in its image, which is mounted at IMAGE_ROOT, nor in a volume. A running component does not notice that a file has been
# deleted.
require_files() {
    local type path name
    while read -r _ type path; do
        case $type in '' | - | *OrCreate) continue ;; esac
        [ -e "$path" ] || fail "$path does not exist, but $manifests/$1.yaml mounts it" "$fix_manifest"
    done <<VOLUMES
$(manifest_value "$1" volume)
VOLUMES
    while IFS='=' read -r name path; do
        if [ -n "$name" ] && [ ! -e "$2$path" ] && [ ! -h "$2$path" ]; then
            is_in_volume "$1" "$path" ||
                fail "$1 could not start: $path, which $name names, is missing or not mounted in $manifests/$1.yaml" "$fix_manifest"
        fi
    done <<SETTINGS
$({ manifest_value "$1" word && manifest_environment "$1" | grep ^ETCD_; } |
        grep -Ei '^[^=]*(file|config|certificate|authority|key)=/[^$,]*$')
SETTINGS
}

# is_in_volume COMPONENT PATH: succeed if this path of the container exists in a hostPath volume. Any path in another kind of volume
# counts too, because another container may fill that.
is_in_volume() {
    local path
    path=$(host_path "$1" "$2")
    if [ -n "$path" ]; then
        [ -e "$path" ] || [ -h "$path" ]
    else
        manifest_value "$1" 'mount [^ ]* r[ow]' |
            awk -v path="$2/" '{ sub(/\/*$/, "/") } index(path, $0) == 1 { found = 1 } END { exit !found }'
    fi
}

# require_apiserver_flags IMAGE_ROOT BINARY: fail if the API server rejects the flags in its manifest. It is run with them and with
# --version, which makes it exit once it has parsed them.
require_apiserver_flags() {
    local word output
    manifest_value kube-apiserver word | head -n 1 | grep -Eq '(^|/)kube-apiserver$' || return 0
    # Only the kubelet can expand $(VARIABLE).
    while IFS= read -r word; do set -- "$@" "$word"; done <<WORDS
$(manifest_value kube-apiserver word | sed '1d; /^--.*=.*[$](/d')
--version
WORDS
    output=$(unshare --net chroot "$@" 2>&1 </dev/null) ||
        fail "kube-apiserver does not accept the flags in $manifests/kube-apiserver.yaml: $(printf '%s\n' "$output" | error_summary)" \
            "$fix_manifest"
}

# is_free_or_etcd URL: succeed if nothing listens there, or if an etcd runs on this node.
is_free_or_etcd() {
    ! can_connect "${1#*://}" || [ -n "$(etcd_processes)" ]
}

require_free_ports() {
    local url
    for url in $(listen_urls peer && listen_urls client && listen_urls metrics); do
        # An etcd that crash-loops listens for a moment.
        retry_for 2 0.5 is_free_or_etcd "$url" ||
            fail "another process than etcd listens at $url" "find it with ss -ltnp 'sport = ${url##*:}' and stop it, then apply again"
    done
}

# serves client|peer ADVERTISED_URL: succeed if the test etcd, whose PID is `empty_etcd`, answers. It connects to the listen
# address, but verifies the certificate for the advertised host, which may be a name or a translated address. Fails the action if
# etcd has exited or the certificate is not trusted. Otherwise returns 1, with curl's error in `output`.
serves() {
    local url
    url=$({ listen_urls "$1" && listen_urls "$1-http"; } | tail -n 1)
    [ -e "/proc/$empty_etcd/exe" ] ||
        fail "etcd does not start with $etcd_manifest even on new data: $(error_summary <"$scratch/log")" "$fix_manifest"
    if [ "$1" = peer ]; then
        output=$(peer_curl "$2/version" --connect-to "::${url#*://}")
    else
        output=$(etcd_curl "$2/version" --connect-to "::${url#*://}")
    fi
    # curl exits with 60 if it does not trust the certificate.
    case $? in 0) ;; 60) fail_to_serve ;; *) return 1 ;; esac
}

fail_to_serve() {
    fail "etcd would not be usable at $peer_url and $client_url: $(printf '%s\n' "$output" | head -n 1)" \
        "check the URLs and the certificates in $etcd_manifest, then $fix_plan_again"
}

# Start etcd with its manifest's flags, files and environment, but without data. Call this in a private network, with the output of
# `ip -o address` on the node as stdin. etcd itself then rejects what it would reject after the stop.
try_empty_etcd() {
    local address empty_etcd output client_url scratch="$UPGRADE_CP_KEEP/empty-etcd"
    ip link set lo up
    while read -r _ _ _ address _; do ip address add "${address%/*}" dev lo 2>/dev/null; done
    make_empty_directory "$scratch"
    exec_etcd "--data-dir=$scratch/data" "--initial-cluster=$(own_initial_cluster)" --initial-cluster-state=new \
        --heartbeat-interval=20 --election-timeout=200 >"$scratch/log" 2>&1 &
    empty_etcd=$!
    on_exit "kill -KILL $empty_etcd 2>/dev/null; wait; rm -rf '$scratch'"
    client_url=$(manifest_flag etcd advertise-client-urls | cut -d , -f 1)
    { retry_for 60 0.2 serves client "$client_url" && retry_for 10 0.2 serves peer "${peer_url%%,*}"; } || fail_to_serve
}
