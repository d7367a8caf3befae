# Start a trial's components, and wait until they are ready.
#
# Each has a directory $trial_dir/COMPONENT with `root`, its root file system; `pod`, in which each line `word WORD` is a word of
# its command line; and `log` and `pid`. In a rollback, etcd-today and kube-apiserver-today are the versions that the node runs now.
# UPGRADE_CP_DATABASE is the size of etcd's database in MiB.
#
# trial-errors.sh, which includes this file, defines:
#   fail_exited COMPONENT     fail with the reason why it has exited
#   fail_not_ready COMPONENT  fail with the reason why it is not ready

include endpoint etcd-external etcd-member kubeconfig pod-root render-manifests trial-data trial-external-etcd

# A component that is not ready by then never will be. With 2.2 GiB of data all of them together took 90 s.
max_seconds=$((145 + ${UPGRADE_CP_DATABASE:-0} / 5))

add_address() {
    case $1 in
        127.* | ::1) ;;
        *:*) ip -6 address add "$1/128" dev lo nodad ;;
        *) ip address add "$1/32" dev lo ;;
    esac
}

# Give the trial's network namespace the node's addresses, and those that its kubeconfigs name. A host name in a kubeconfig resolves
# to `address`, the API server's own, through each component's /etc/hosts.
set_up_network() {
    local own hosts conf host component
    find_admin_credentials
    ip link set lo up
    add_address "$address"
    while read -r own; do add_address "$own" 2>/dev/null; done <"$trial_dir/addresses"
    hosts="127.0.0.1 localhost"
    for conf in admin controller-manager scheduler; do
        host=$(host_of "$(server_of "/etc/kubernetes/$conf.conf")")
        case $host in
            '' | "$address") ;;
            *[!0-9a-f.:]*) hosts="$hosts
$address $host" ;;
            *) add_address "$host" 2>/dev/null ;;
        esac
    done
    for component in $today $components; do
        [ -e "$trial_dir/$component/root" ] || continue
        rm -f "$trial_dir/$component/root/etc/hosts"
        printf '%s\n' "$hosts" >"$trial_dir/$component/root/etc/hosts"
    done
}

# Set `url` of this node's API server, and write the credentials of admin.conf into $trial_dir.
find_admin_credentials() {
    local name
    find_endpoint || exit 1
    for name in certificate-authority client-certificate client-key; do
        kubeconfig_pem /etc/kubernetes/admin.conf "$name" >"$trial_dir/$name"
    done
    url=https://$(local_host "$address"):$port
}

# trial_curl URL ARGUMENT…: call an API server as an administrator. With the user agent curl it would indent its JSON.
trial_curl() {
    curl -q --silent --noproxy '*' --user-agent upgrade-cp \
        --connect-timeout "$((2 * SLOWNESS))" --max-time "$((120 * SLOWNESS))" --cacert "$trial_dir/certificate-authority" \
        --cert "$trial_dir/client-certificate" --key "$trial_dir/client-key" "$@" </dev/null
}

# start_component COMPONENT [FLAG…]: run its command line in its root file system. The flags override its own.
start_component() {
    local component="$1" line added
    shift
    added=$*
    set --
    while IFS= read -r line; do
        case $line in "word "*) set -- "$@" "${line#word }" ;; esac
    done <"$trial_dir/$component/pod"
    # By default, Go lets the heap grow to twice its live size.
    # shellcheck disable=SC2086 # a list of flags
    env -i "PATH=$(pod_search_path "$component")" GOGC=25 chroot "$trial_dir/$component/root" "$@" $added \
        >"$trial_dir/$component/log" 2>&1 </dev/null &
    echo "$!" >"$trial_dir/$component/pid"
}

# component_help COMPONENT: print its --help.
component_help() {
    env -i "PATH=$(pod_search_path "$1")" chroot "$trial_dir/$1/root" \
        "$(sed -n 's/^word //p' "$trial_dir/$1/pod" | head -n 1)" --help </dev/null
}

has_much_data() {
    [ "$UPGRADE_CP_DATABASE" -gt 32 ]
}

# start_apiserver_on_all_data COMPONENT: the watch cache would load all objects at once, which takes several times the size of the
# database. So would the API server's own informers with WatchListClient; without it, they list in pages.
start_apiserver_on_all_data() {
    local prefix=''
    if has_much_data && component_help "$1" | grep -Fq 'WatchListClient=true|false (BETA - default=true)'; then
        # If the manifest's feature gates have the prefix `kube:`, ours needs it too: the two forms cannot be mixed.
        if grep -Eq '^word (.*[=, ])?kube: *[A-Za-z0-9]+ *=' "$trial_dir/$1/pod"; then
            prefix=kube:
        fi
        start_component "$1" --watch-cache=false "--feature-gates=${prefix}WatchListClient=false"
    else
        start_component "$1" --watch-cache=false
    fi
}

# kill_component COMPONENT: record the peak of memory, which is lost with the process, and then kill it.
kill_component() {
    memory_mib >/dev/null
    kill -KILL "$(cat "$trial_dir/$1/pid")"
    wait "$(cat "$trial_dir/$1/pid")" 2>/dev/null
}

# component_runs COMPONENT: succeed unless it has exited. It uses the /proc in etcd's root, which shows the trial's PID namespace.
component_runs() {
    local state
    state=$(sed -n 's/^State:[[:space:]]*\(.\).*/\1/p' "$trial_dir/etcd/root/proc/$(cat "$trial_dir/$1/pid")/status" 2>/dev/null)
    [ -n "$state" ] && [ "$state" != Z ]
}

# restart_if_lease_expired COMPONENT: start it again if it has exited because it could not renew its Lease in time, as the kubelet
# would. That happens on a busy node. Returns 1 if it has exited for another reason.
restart_if_lease_expired() {
    grep -Eaqi 'failed to renew lease.*(deadline exceeded|timed out)' "$trial_dir/$1/log" || return 1
    info "restarting $1, which could not renew its Lease in time"
    start_component "$1"
}

# await_component COMPONENT COMMAND…: wait until the command succeeds; fail if the component exits or takes too long.
await_component() {
    local component="$1" deadline
    shift
    set_deadline "$max_seconds"
    until "$@"; do
        component_runs "$component" || restart_if_lease_expired "$component" || fail_exited "$component"
        before_deadline || fail_not_ready "$component"
        sleep 0.3
    done
}

etcd_serves() {
    trial_etcdctl endpoint health >/dev/null 2>&1
}

# Let today's etcd convert the copy to the earlier minor's format, which the earlier etcd needs. This takes today's etcdctl: that of
# 3.5 knows neither `downgrade` nor the storage version.
downgrade_copy() {
    local minor output attempts=0 etcdctl_from=etcd-today
    minor=$(copy_etcd_minor)
    start_component etcd-today
    # After a half-done upgrade the snapshot still has the earlier format, which a single member raises at once.
    await_component etcd-today has_storage_version "$(etcd_minor "$(manifest_tag etcd)")"
    # etcd refuses until it has decided on its cluster version.
    until output=$(trial_etcdctl downgrade enable "$minor" 2>&1); do
        attempts=$((attempts + 1))
        [ "$attempts" -le "$((20 * SLOWNESS))" ] || fail "etcd cannot be downgraded to $minor: $(last_line "$output")" \
            "correct what it reports, then apply again; nothing was changed"
        sleep 0.5
    done
    await_component etcd-today has_storage_version "$minor"
    kill "$(cat "$trial_dir/etcd-today/pid")"
    wait "$(cat "$trial_dir/etcd-today/pid")" 2>/dev/null
}

has_storage_version() {
    trial_etcdctl endpoint status -w json 2>/dev/null | grep -Fq "\"storageVersion\":\"$1."
}

# Succeed if the trial's API server is ready. Fails the action if etcd has exited, or if corrupt objects keep it from becoming
# ready.
apiserver_is_ready() {
    component_runs etcd || fail_exited etcd
    if [ "$(trial_curl "$url/readyz")" != ok ]; then
        fail_if_corrupt && false
    fi
}

# Fail the action if the API server has logged objects that it cannot read. It does not become ready before it has read all objects
# of its built-in kinds.
fail_if_corrupt() {
    local corrupt
    corrupt=$(sed -n 's/.*corrupt object,.* Key: \([^,]*\),.*/\1/p' "$trial_dir/kube-apiserver/log" | sort -u | head -n 20 |
        paste -s -d ' ')
    [ -z "$corrupt" ] || fail "the API server of $version cannot read these objects in etcd: $corrupt" \
        "rewrite them with the version that runs now, or save and delete them, then apply again; nothing was changed"
}

# component_url COMPONENT: print where it listens.
component_url() {
    local host port
    host=$(local_host "$(sed -n 's/^word --bind-address=//p' "$trial_dir/$1/pod")")
    port=$(sed -n 's/^word --secure-port=//p' "$trial_dir/$1/pod")
    case $1 in
        kube-apiserver*) echo "${url%:*}:${port:-6443}" ;;
        kube-scheduler) echo "https://$host:${port:-10259}" ;;
        *) echo "https://$host:${port:-10257}" ;;
    esac
}

# component_is_ready COMPONENT: ask /readyz, because a scheduler may be healthy without scheduling. The controller manager and older
# schedulers have no /readyz, so /healthz decides for them.
component_is_ready() {
    local answer
    answer=$(trial_curl --insecure "$(component_url "$1")/readyz")
    case $answer in
        ok) ;;
        *"not found"* | *Forbidden*) [ "$(trial_curl --insecure "$(component_url "$1")/healthz")" = ok ] ;;
        *) false ;;
    esac
}

# trial_etcdctl ARGUMENT…: query the copy. Callers may set `etcdctl_from` to another component, and `value_file` to a file for stdin.
trial_etcdctl() {
    local certificates from="${etcdctl_from:-etcd}"
    if ! etcd_is_external; then
        certificates=$(dirname "$(manifest_flag etcd cert-file)")
        set -- --endpoints "$(manifest_flag etcd advertise-client-urls)" --cacert "$certificates/ca.crt" \
            --cert "$certificates/healthcheck-client.crt" --key "$certificates/healthcheck-client.key" "$@"
    fi
    set -- --dial-timeout "$((2 * SLOWNESS))s" --command-timeout "$((5 * SLOWNESS))s" "$@"
    timeout "$((60 * SLOWNESS))" env \
        -i "PATH=$(pod_search_path "$from")" chroot "$trial_dir/$from/root" etcdctl "$@" <"${value_file:-/dev/null}"
    report_timeout "$?" 60 etcdctl
}

# Print the key below which the API server stores everything.
storage_prefix() {
    local prefix
    prefix=$(sed -n 's/^word --etcd-prefix=//p' "$trial_dir/kube-apiserver/pod")
    prefix=${prefix#/}
    echo "/${prefix:-registry}"
}

# remove_from_copy RESOURCE…: delete all their objects. An API server loads every object when it starts.
remove_from_copy() {
    local resource
    for resource; do trial_etcdctl del --prefix "$(storage_prefix)/$resource/" >/dev/null 2>&1; done
}

# Delete the pods outside kube-system. kubeadm needs the mirror pods there. In etcd's order of keys, 0 follows the slash.
remove_application_pods() {
    local pods
    pods=$(storage_prefix)/pods
    trial_etcdctl del "$pods/" "$pods/kube-system/" >/dev/null 2>&1
    trial_etcdctl del "$pods/kube-system0" "${pods}0" >/dev/null 2>&1
}

# Print the most memory that the components have used so far, without mapped files, which the kernel can drop.
memory_mib() {
    cat "$trial_dir"/etcd/root/proc/[0-9]*/status 2>/dev/null |
        awk '/^VmHWM/ { sum += $2 } /^RssFile/ { sum -= $2 } END { print int(sum / 1024) }' >>"$trial_dir/memory"
    sort -n "$trial_dir/memory" | tail -n 1
}
