# What a repair needs to know about a control plane, apart from its certificates and etcd. If its API server is ready, also the
# cluster's Nodes. Prints only the first lines on a worker.

include repair-member local-apiserver common component-processes etcd-member exchange-undo kubeconfig static-pod time-limits

# print_free PURPOSE DIRECTORY: print `free PURPOSE KIB DIRECTORY`, for the nearest parent if the directory does not exist.
print_free() {
    local directory="$2"
    while [ ! -d "$directory" ]; do directory=$(dirname "$directory"); done
    echo "free $1 $(free_kib "$directory") $directory"
}

# is_older_than PID FILE: did the process start before the file was last modified? /proc counts in hundredths of a second.
is_older_than() {
    local ticks
    ticks=$(process_start "$1")
    [ -n "$ticks" ] && [ -e "$2" ] && [ $(($(date +%s) - $(seconds_since_boot) + ticks / 100 + 5)) -lt "$(stat -L -c %Y "$2")" ]
}

echo "kubelet $(kubelet_property ActiveState)"
if [ -e "$kubelet_hold" ]; then
    echo "held yes"
fi
[ -n "$(local_components)" ] || [ -e "$(certificates_directory)/apiserver.crt" ] || exit 0

echo "service-account-key $(sha256sum <"$(certificates_directory)/sa.pub" | cut -d ' ' -f 1)"
echo "manifests sha256:$(for component in $(local_components); do cat "$manifests/$component.yaml"; done | sha256sum | cut -d ' ' -f 1)"
echo "address $(manifest_flag kube-apiserver advertise-address)"
echo "image $(manifest_image kube-apiserver)"
print_free work /var/lib/upgrade-cp
print_free backups /var/backups/upgrade-cp
print_free kubelet /var/lib/kubelet
if read_etcd_manifest; then
    print_free data "$data_dir"
fi
pod_logs=$(find_pod_logs)
for component in $kubernetes_components; do
    if [ ! -e "$manifests/$component.yaml" ]; then
        echo "missing $manifests/$component.yaml"
    fi
    running=$(pids_of "$component" | head -n 1)
    if [ -n "$running" ] && is_older_than "$running" "/etc/kubernetes/${component#kube-}.conf"; then
        echo "outdated $component"
    fi
done
# Only a stacked etcd has these certificates.
if [ ! -e "$etcd_manifest" ] && [ -e "${etcd_ca%/*}/ca.key" ] && [ -e "$etcd_cert" ] &&
    manifest_flag kube-apiserver etcd-servers | grep -Eqx 'https://(127\.0\.0\.1|\[::1]):2379' && [ -z "$(etcd_processes)" ]; then
    echo "missing $etcd_manifest"
fi

server=$(local_apiserver 2>/dev/null) || exit 0
if ! call_api admin.conf --max-time 3 "$server/readyz" && [ "$code" = 401 ]; then
    call_api kubelet.conf --max-time 3 "$server/readyz"
fi
echo "readyz $(printf '%s\n' "$answer" | grep -v '^\[+\]' | one_line 300)"
[ "$code" = 200 ] || exit 0
call_api admin.conf --header 'Accept: application/json;as=Table;v=v1;g=meta.k8s.io' "$server/api/v1/nodes?includeObject=None" || exit 0
# Print `node NAME ROLE ADDRESS` and `not-ready NAME`. The cells are name, status, roles, age, version and InternalIP, so split at
# quotes, $4 is the name, $6 the status, $8 the roles and $14 the address. A fact's output is limited, so a leading sort key puts
# control planes first and Ready workers last.
printf '%s' "$answer" | grep -o '"cells":\[[^]]*' | awk -F '"' '{
    role = $8 ~ /(^|,)control-plane(,|$)/ ? "control-plane" : "worker"
    print (role == "worker") + (role == "worker" && $6 ~ /^Ready/), "node", $4, role, $14
    if ($6 !~ /^Ready/) print 1, "not-ready", $4
}' | sort | cut -d ' ' -f 2- | awk '(size += length($0) + 1) < 240000'
