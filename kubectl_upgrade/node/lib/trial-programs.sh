# Start the new programs beside each other and see how they are.

include endpoint kubeconfig render-manifests trial-data trial-external-etcd

# A program that is not ready by then waits for something that will not come. With 2.2 GiB of data all of them together took
# 90 s, and the disk then had 4,828 MiB.
most_seconds=$((120 + ${UPGRADE_CP_DISK:-0} / 10))

seconds_since_boot() {
    cut -d . -f 1 /proc/uptime
}

add_address() {
    case $1 in
        127.* | ::1) ;;
        *:*) ip -6 address add "$1/128" dev lo nodad ;;
        *) ip address add "$1/32" dev lo ;;
    esac
}

# The node's own address, and those that its kubeconfigs name, are ours in here.
set_up_network() {
    local own hosts conf host component
    find_administrator
    ip link set lo up
    add_address "$address"
    while read -r own; do add_address "$own" 2>/dev/null; done <"$place/addresses"
    hosts="127.0.0.1 localhost"
    for conf in admin controller-manager scheduler; do
        host=$(server_of "/etc/kubernetes/$conf.conf")
        host=${host#https://}
        host=${host%:*}
        host=$(printf '%s' "$host" | tr -d '[]')
        case $host in
            '' | "$address") ;;
            *[!0-9a-f.:]*) hosts="$hosts
$address $host" ;;
            *) add_address "$host" 2>/dev/null ;;
        esac
    done
    for component in $today $components; do
        [ -e "$place/$component/root" ] || continue
        rm -f "$place/$component/root/etc/hosts"
        printf '%s\n' "$hosts" >"$place/$component/root/etc/hosts"
    done
}

# Set `url` of this node's API server, and write the credentials of its administrator beside the copy.
find_administrator() {
    local name
    find_endpoint || exit 1
    for name in certificate-authority client-certificate client-key; do
        kubeconfig_pem /etc/kubernetes/admin.conf "$name" >"$place/$name"
    done
    case $address in *:*) url=https://[$address]:$port ;; *) url=https://$address:$port ;; esac
}

# ask URL ARGUMENT…: call an API server as an administrator. It writes compact JSON for everybody but curl.
ask() {
    curl -q --silent --noproxy '*' --user-agent upgrade-cp --connect-timeout 2 --max-time 120 --cacert "$place/certificate-authority" \
        --cert "$place/client-certificate" --key "$place/client-key" "$@" </dev/null
}

# start COMPONENT with the words of its manifest, in the files of its image
start() {
    local component="$1" line
    set --
    while IFS= read -r line; do
        case $line in "word "*) set -- "$@" "${line#word }" ;; esac
    done <"$place/$component/pod"
    env -i "PATH=/usr/local/sbin:$PATH" chroot "$place/$component/root" "$@" >"$place/$component/log" 2>&1 </dev/null &
    echo "$!" >"$place/$component/pid"
}

runs() {
    local state
    state=$(sed -n 's/^State:[[:space:]]*\(.\).*/\1/p' "$place/etcd/root/proc/$(cat "$place/$1/pid")/status" 2>/dev/null)
    [ -n "$state" ] && [ "$state" != Z ]
}

# await COMPONENT CONDITION…: until the condition holds. A program that ends is what the trial is there to find.
await() {
    local component="$1" end
    shift
    end=$(($(seconds_since_boot) + most_seconds))
    until "$@"; do
        runs "$component" || tell_end "$component"
        [ "$(seconds_since_boot)" -lt "$end" ] || tell_unready "$component"
        sleep 0.3
    done
}

etcd_serves() {
    new_etcdctl endpoint health >/dev/null 2>&1
}

# Let the present etcd write the copy in the earlier minor's format: the earlier etcd would not start without that.
lower_etcd() {
    local minor said
    minor=$(etcd_minor "$(cat "$place/etcd/image-name")")
    start etcd-today
    await etcd-today etcd_serves
    said=$(new_etcdctl downgrade enable "$minor" 2>&1) || fail "etcd cannot go back to $minor: $said" \
        "fix what it says, then apply again; nothing was changed"
    await etcd-today stored_as "$minor"
    kill "$(cat "$place/etcd-today/pid")"
    wait "$(cat "$place/etcd-today/pid")" 2>/dev/null
}

stored_as() {
    new_etcdctl endpoint status -w json 2>/dev/null | grep -Fq "\"storageVersion\":\"$1."
}

apiserver_is_ready() {
    runs etcd || tell_end etcd
    [ "$(ask "$url/readyz")" = ok ] || { tell_corrupt && false; }
}

# An API server does not become ready before it has read all objects of its own kinds; it names those that it cannot read.
tell_corrupt() {
    local corrupt
    corrupt=$(sed -n 's/.*corrupt object,.* Key: \([^,]*\),.*/\1/p' "$place/kube-apiserver/log" | sort -u | head -n 20 |
        paste -s -d ' ')
    [ -z "$corrupt" ] || fail "the API server of $version cannot read these objects in etcd: $corrupt" \
        "write them anew or delete them with the version that runs now, then apply again; nothing was changed"
}

# own_url COMPONENT: print where its manifest lets it listen.
own_url() {
    local host port
    host=$(sed -n 's/^word --bind-address=//p' "$place/$1/pod")
    port=$(sed -n 's/^word --secure-port=//p' "$place/$1/pod")
    case $host in '' | 0.0.0.0 | ::) host=127.0.0.1 ;; *:*) host="[$host]" ;; esac
    case $1 in
        kube-apiserver*) echo "${url%:*}:${port:-6443}" ;;
        kube-scheduler) echo "https://$host:${port:-10259}" ;;
        *) echo "https://$host:${port:-10257}" ;;
    esac
}

# is_ready COMPONENT: a scheduler may be healthy and schedule nothing. The controller manager and older schedulers have no /readyz.
is_ready() {
    local answer
    answer=$(ask --insecure "$(own_url "$1")/readyz")
    case $answer in
        ok) ;;
        *"not found"* | *Forbidden*) [ "$(ask --insecure "$(own_url "$1")/healthz")" = ok ] ;;
        *) false ;;
    esac
}

new_etcdctl() {
    local certificates
    if ! etcd_is_external; then
        certificates=$(etcd_flag cert-file)
        certificates=${certificates%/*}
        set -- --endpoints "$(etcd_flag advertise-client-urls)" --cacert "$certificates/ca.crt" \
            --cert "$certificates/healthcheck-client.crt" --key "$certificates/healthcheck-client.key" "$@"
    fi
    timeout 60 env -i "PATH=$PATH" chroot "$place/etcd/root" etcdctl "$@" <"${value_file:-/dev/null}"
}

# Print the key below which the API server stores everything.
registry() {
    local prefix
    prefix=$(sed -n 's/^word --etcd-prefix=//p' "$place/kube-apiserver/pod")
    prefix=${prefix#/}
    echo "/${prefix:-registry}"
}

# Nothing answers webhooks in here. With failurePolicy Fail they would refuse what the API server itself writes, so they are deleted
# from the copy; and custom resources are converted without them, or nobody could read these.
forget_webhooks() {
    local kind key
    for kind in mutatingwebhookconfigurations validatingwebhookconfigurations; do
        new_etcdctl del --prefix "$(registry)/$kind/" >/dev/null 2>&1
    done
    mkdir -p "$place/definitions"
    new_etcdctl get --prefix "$(registry)/apiextensions.k8s.io/customresourcedefinitions/" | awk -v folder="$place/definitions" '
        /^\// { key = $0 }
        sub(/"conversion":{"strategy":"Webhook"/, "\"conversion\":{\"strategy\":\"None\"") {
            file = folder "/" ++count
            print >file
            close(file)
            print file, key
        }
    ' >"$place/converted"
    while read -r value_file key; do
        new_etcdctl put "$key" >/dev/null
    done <"$place/converted"
    value_file=
}

memory_mib() {
    cat "$place"/etcd/root/proc/[0-9]*/status 2>/dev/null | awk '/^VmHWM/ { sum += $2 } END { print int(sum / 1024) }'
}
