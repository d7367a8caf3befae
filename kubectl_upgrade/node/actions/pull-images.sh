#!/bin/sh
# Pull the images of VERSION (v1.35.4) from REPOSITORY in advance: all that kubeadm lists if ROLE is control-plane, and those of
# add-ons if it is worker. ETCD is the pinned tag, none, or external. Further arguments are other settings of kubeadm-config:
# etcd-repository=…, dns-repository=…, dns-tag=…, dns=disabled and proxy=disabled. The runtime's sandbox image is pulled too.
#
# The new kubeadm lists the images, and pull_missing pulls those that the node lacks. find_runtime sets `client` to the binary that
# does so: crictl, ctr, curl or none. After a failure, the registry is queried to find the cause.

. "${0%/*}/../lib/action.sh"
include container-runtime containerd-settings find-kubeadm free-space registry registry-logins require-space sandbox-image unused-images
include kubelet-edits write-sizes

repository='[a-z0-9]([a-z0-9._/:-]{0,198}[a-z0-9])?'
tag='[A-Za-z0-9_][A-Za-z0-9._-]{0,127}'
check_argument VERSION "$1" "v$version_pattern"
check_argument REPOSITORY "$2" "$repository"
check_argument ETCD "$3" "$tag"
check_argument ROLE "$4" 'control-plane|worker'
version=$1 images_from=$2 etcd_tag=$3 role=$4
shift 4
etcd_fields='' dns_fields='' proxy_fields=''
[ "$etcd_tag" = none ] || etcd_fields="imageTag: \"$etcd_tag\""
for pin; do
    check_argument PIN "$pin" "(etcd|dns)-repository=$repository|dns-tag=$tag|(dns|proxy)=disabled"
    case $pin in
        etcd-repository=*) etcd_fields="${etcd_fields:+$etcd_fields, }imageRepository: \"${pin#*=}\"" ;;
        dns-repository=*) dns_fields="${dns_fields:+$dns_fields, }imageRepository: \"${pin#*=}\"" ;;
        dns-tag=*) dns_fields="${dns_fields:+$dns_fields, }imageTag: \"${pin#*=}\"" ;;
        dns=disabled) dns_fields="${dns_fields:+$dns_fields, }disabled: true" ;;
        proxy=disabled) proxy_fields='disabled: true' ;;
    esac
done

# This is the one action that every upgrade and rollback runs on each node before kubelet-config changes. A failure is retried later.
record_kubelet_baseline 2>/dev/null

config=$UPGRADE_CP_KEEP/images.yaml
failed_pulls=$UPGRADE_CP_KEEP/failed-pulls.out
# Seconds before each retry. All images share them, so that a registry that is down costs only a minute.
pauses='5 15 40 '
refusals='unauthorized|access denied|authorization failed|authentication required|auth credentials'
fix="make sure that the registry has the image and that this node's container runtime can reach it, then apply again"

# Print the kubeadm configuration that determines the images. kubeadm needs no network access with it.
configuration() {
    echo "apiVersion: $api"
    echo "kind: InitConfiguration"
    # without it kubeadm looks for sockets, and stops when it finds several
    echo "nodeRegistration: {name: node, criSocket: \"${endpoint:-unix:///run/containerd/containerd.sock}\"}"
    echo "---"
    echo "apiVersion: $api"
    echo "kind: ClusterConfiguration"
    echo "kubernetesVersion: \"$version\""
    echo "imageRepository: \"$images_from\""
    if [ "$etcd_tag" = external ]; then
        echo 'etcd: {external: {endpoints: ["http://127.0.0.1:2379"]}}'
    elif [ -n "$etcd_fields" ]; then
        echo "etcd: {local: {$etcd_fields}}"
    fi
    [ -z "$dns_fields" ] || echo "dns: {$dns_fields}"
    [ -z "$proxy_fields" ] || echo "proxy: {$proxy_fields}"
}

# Let kubeadm pull all images. It uses the CRI, and so the runtime's own mirrors, proxies and credentials.
pull_all() {
    with_timeout 1500 "$kubeadm" config images pull --config "$config" >"$failed_pulls" 2>&1 </dev/null
}

# Has pulling taken so long that another attempt could exceed the time limit of the step?
is_out_of_time() {
    [ $(($(seconds_since_boot) - pulling_since)) -ge $((840 * SLOWNESS)) ]
}

# pull_with_retries IMAGE: pull it, or append the error to $failed_pulls and return 1. Each retry uses up the first of `pauses`.
# There is no retry if the image or a login is missing, because waiting would not help.
pull_with_retries() {
    until pull_image "$1"; do
        if [ -z "$pauses" ] || is_out_of_time || grep -Eiq "$refusals|forbidden|not found|manifest unknown" "$pull_log"; then
            cat "$pull_log" >>"$failed_pulls"
            return 1
        fi
        warn "cannot pull $1, retrying in ${pauses%% *} s: $(tail -n 1 "$pull_log" | one_line 300)"
        sleep "${pauses%% *}"
        pauses=${pauses#* }
    done
}

# pull_each IMAGE…: returns 1 unless it has pulled all of them.
pull_each() {
    local image code=0
    for image; do
        if ! pull_with_retries "$image"; then
            code=1
            if is_out_of_time; then
                break
            fi
        fi
    done
    return "$code"
}

# Pull the images in `missing`, and return 1 if that fails. A control plane normally lets kubeadm pull them, and falls back to
# pulling them one by one. A worker needs only some images, so it starts with that; so does a node whose client is curl, or whose
# kubelet has a separate image service. These fall back to kubeadm only if the runtime itself could not be asked.
# shellcheck disable=SC2046,SC2086 # lists of words
pull_missing() {
    local pulling_since
    pulling_since=$(seconds_since_boot)
    : >"$failed_pulls"
    if [ "$role" = worker ] || [ "$client" = curl ] || { has_image_service && [ "$client" = crictl ]; }; then
        pull_each $missing && return
        if [ "$client" = crictl ] || curl_reaches_runtime; then
            return 1
        fi
        # The runtime itself has not tried yet: curl may lack HTTP/2, and ctr lacks the runtime's proxy and credentials.
        tail -n 3 "$failed_pulls"
        info "curl cannot call the container runtime, and crictl is not installed: pulling all images of $version with kubeadm instead"
        require_image_space $(missing_images $(cat "$UPGRADE_CP_KEEP/images-$version"))
        pull_all
    elif ! pull_all; then
        [ "$client" != none ] && ! has_image_service && ! is_out_of_time && pull_each $(missing_images $missing)
    fi
}

# require_image_space IMAGE…
require_image_space() {
    local present image name kib=0
    present=$(kubernetes_images 20)
    for image; do
        name=${image##*/}
        kib=$((kib + $(image_kib "${name%%[:@]*}" "$present")))
    done
    require_free_space "$(image_directory)" $((kib << 10)) "to pull images"
}

# Fail unless enough space is left to install the binaries, now that the images, the last download, are on the disk. The check is
# skipped if the installation has begun.
require_installation_space() {
    if [ ! -e "$UPGRADE_CP_KEEP/exchange/prepared" ] && [ -e "$UPGRADE_CP_KEEP/kubeadm" ]; then
        require_free_space "$(binary_directories | head -n 1)" $(($(installation_kib) << 10)) "to install $version"
    fi
}

# Record the images, so that the fact prepared-images can confirm that they are still there before the node is drained.
record_prepared() {
    printf '%s\n' "$images" | save_state "prepared-images-$version-$etcd_tag" || exit 1
}

# Record which images this version and the installed kubeadm need. Without these records, clean-up removes no image.
record_images() {
    local installed listed
    printf '%s\n' "$images" >"$UPGRADE_CP_KEEP/images-$version"
    installed=$(run_go 10 kubeadm version -o short 2>/dev/null) && is_older "$installed" "$version" &&
        listed=$(run_go 10 kubeadm config images list --kubernetes-version "$installed" 2>/dev/null) &&
        printf '%s\n' "$listed" >"$UPGRADE_CP_KEEP/images-before-$version"
}

# why_not_pulled IMAGE: after a pull has failed, print `login`, `absent` or `unknown`. A registry that refuses anonymous requests
# is the cause only if it has refused the runtime too, which may have a login. `hosts_roots` has the directories of hosts.toml.
why_not_pulled() {
    local answer='' message hosts_roots name refusals="$refusals"
    name=$(full_image_name "${1%:*}")
    hosts_roots=$(hosts_directories)
    export_runtime_proxies
    # When it fails, registry_has sets `answer` to `absent`, or to `guarded` if the registry requires credentials.
    if registry_has "$name" "${1##*:}" 10; then
        echo unknown
        return
    fi
    # a proxy may answer 403 too, so that counts only if the registry has responded
    [ "$answer" != guarded ] || refusals="$refusals|forbidden"
    if [ "$answer" = absent ]; then
        echo absent
    elif grep -F "${name%%/*}" "$failed_pulls" | grep -Eiq "$refusals"; then
        echo login
    else
        echo unknown
    fi
}

# Print how to pull IMAGE on this node with a login. Both clients ask for the password.
pull_command() {
    local hosts
    if [ "$client" = ctr ]; then
        hosts=$(hosts_directories | head -n 1)
        echo "ctr --address ${endpoint#unix://} --namespace k8s.io images pull ${hosts:+--hosts-dir $hosts }--user USER IMAGE"
    else
        echo "crictl --runtime-endpoint $endpoint --image-endpoint $image_endpoint pull --username USER IMAGE"
    fi
}

# fail_to_pull WHY IMAGES: WHY is the answer of why_not_pulled.
fail_to_pull() {
    local login
    tail -n 10 "$failed_pulls"
    case $1 in
        login)
            login="configure the login in the container runtime, because kubeadm does not use the kubelet's"
            [ "$role" = control-plane ] || login="add the login to the kubelet's /var/lib/kubelet/config.json, or to the container runtime"
            fail "the registry requires a login, and the container runtime has no valid one for $2" \
                "$login; or pull each image on this node with '$(pull_command)'; then apply again"
            ;;
        absent) fail "the registry does not have $2" "copy each image to the registry, then apply again" ;;
        *) fail "cannot pull $2" "$fix" ;;
    esac
}

# After a pull has failed, fail with the cause for the images that are still missing. The exception is a worker whose kubelet has
# the required login: the action then ends with a warning. On a control plane, kubeadm needs the images itself, and lacks that
# login.
leave_to_kubelet_or_fail() {
    local image absent='' refused='' unknown='' left=''
    for image in $missing; do
        if has_image "$image"; then
            continue
        fi
        case $(why_not_pulled "$image") in
            absent) absent="$absent $image" ;;
            unknown) unknown="$unknown $image" ;;
            login)
                if [ "$role" = worker ] && kubelet_has_login "$(full_image_name "$image")"; then
                    left="$left $image"
                else
                    refused="$refused $(full_image_name "$image")"
                fi
                ;;
        esac
    done
    [ -z "$absent" ] || fail_to_pull absent "${absent# }"
    [ -z "$refused" ] || fail_to_pull login "${refused# }"
    [ -z "$unknown" ] || fail_to_pull unknown "${unknown# }"
    if [ -n "$left" ]; then
        warn "the registry requires a login that only the kubelet has, so the kubelet pulls these images when it needs them:$left"
        exit 0
    fi
}

find_kubeadm "$version"
find_runtime
require_sandbox_image
# kubeadm v1.30 refuses v1beta4, and later ones drop old versions
api=$("$kubeadm" config print init-defaults 2>/dev/null </dev/null |
    sed -n 's/^apiVersion: *\(kubeadm\.k8s\.io\/v[0-9a-z]*\)$/\1/p' | head -n 1)
[ -n "$api" ] || fail "kubeadm $version does not report the API version of its configuration" \
    "run '$kubeadm config print init-defaults' on this node, fix the error that it reports, then apply again"
configuration | save_state images.yaml || exit 1
if ! images=$("$kubeadm" config images list --config "$config" 2>&1 </dev/null); then
    printf '%s\n' "$images" | tail -n 5
    fail "kubeadm $version cannot list its images" "$fix_error_above"
fi
images=$(printf '%s\n' "$images" | grep -Ex '[A-Za-z0-9._/:@-]+')
record_images
# CoreDNS may move to any node when kubeadm upgrades it
[ "$role" = control-plane ] || images=$(printf '%s\n' "$images" | grep -E '/(kube-proxy|coredns|pause):')

# shellcheck disable=SC2086 # a list of words
missing=$(missing_images $images)
if [ -z "$missing" ]; then
    record_prepared
    info "all images of $version are already on this node"
    exit 0
fi
if has_image_service && [ "$client" != crictl ] && [ "$client" != curl ]; then
    # ctr and kubeadm would bypass the service
    [ "$role" = control-plane ] || client=none
    fix="install crictl on this node, which can pull through the kubelet's image service $image_endpoint; or $fix"
fi
if [ "$role" = worker ] && [ "$client" = none ]; then
    info "no client on this node can pull as the kubelet does: the kubelet pulls$missing when they are needed"
    exit 0
fi
# shellcheck disable=SC2086 # a list of words
require_image_space $missing
info "pulling$missing"
pull_missing || leave_to_kubelet_or_fail
record_prepared
require_installation_space
info "pulled the images of $version"
