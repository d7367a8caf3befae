# The files with which this control plane would start another version, written by that version's kubeadm. Nothing of the node
# changes.

include own-manifests saved-objects kept-settings find-kubeadm kubeadm-configuration render-manifests

# `reviewed` has words such as kube-apiserver=sha256:… when a plan names the manifests that change. Then these are the only ones
# that do, and kubeadm has to write the very files that were reviewed.
reviewed=
# shellcheck disable=SC2034 # actions check their arguments by it
reviewed_pattern='(etcd|kube-(apiserver|controller-manager|scheduler))=sha256:[0-9a-f]{64}'

demand_reviewed() {
    local component new
    for component in etcd kube-apiserver kube-controller-manager kube-scheduler; do
        new=$1/$component.yaml
        [ -e "$new" ] || continue
        case " $reviewed " in
            *" $component=sha256:$(sha256sum "$new" | cut -d ' ' -f 1) "*) ;;
            *" $component="*)
                fail "kubeadm would write another $component.yaml than the plan shows" \
                    "somebody has changed kubeadm-config, or kubeadm or its patches on this node, since: end this run with 'kubectl upgrade-cp abort', and plan again"
                ;;
            *) cp "$manifests/$component.yaml" "$new" ;;
        esac
    done
}

# read_configuration VERSION: set `configuration` to the cluster's, for that version, and the endpoint of this node.
read_configuration() {
    local said
    said=$UPGRADE_CP_KEEP/rendered.said
    await_apiserver
    { configuration=$(cluster_configuration "$server") && find_endpoint; } 2>"$said" ||
        fail "kubeadm-config could not be read on this node: $(cat "$said")" \
            "see whether the API server on this node is healthy, then apply again"
    configuration=$(printf '%s\n' "$configuration" | sed "s/^kubernetesVersion:.*/kubernetesVersion: $1/")
}

# write_manifests VERSION FOLDER: write into it the manifests with which `kubeadm` would start VERSION on this control plane, with
# the cluster's present configuration. For actions: it fails as they do.
write_manifests() {
    local rendered given component text running new
    read_configuration "$1"
    rendered=$UPGRADE_CP_KEEP/rendered
    given=
    # what was reviewed has the proxies of this node's units
    [ -z "$reviewed" ] || { environment=$(timeout 3 systemctl show-environment 2>/dev/null </dev/null) && given=$(proxies); }
    render "$kubeadm" "$given" >"$rendered" 2>"$rendered.said" ||
        fail "kubeadm $1 cannot write this node's manifests: $(tail -n 3 "$rendered.said" | tr '\n' ' ')" \
            "correct what it names in kubeadm-config or $patches, then apply again"
    while read -r _ component text; do
        printf '%s' "$text" | base64 -d >"$2/$component.yaml"
    done <"$rendered"
    rm -f "$rendered" "$rendered.said"
    # no kubeadm brings etcd to an earlier image than the one that runs
    if [ -e "$manifests/etcd.yaml" ]; then
        running=$(image_of "$manifests/etcd.yaml")
        new=$(image_of "$2/etcd.yaml")
        ! older "${new##*:}" "${running##*:}" || cp "$manifests/etcd.yaml" "$2/etcd.yaml"
    fi
    [ -z "$reviewed" ] || demand_reviewed "$2"
}

# The manifests' hash, to tell whether two control planes would start alike. What a minor is emulated by comes and goes.
hash_of_manifests() {
    (cd "$1" && grep -hv -e --emulated-version= etcd.yaml kube-*.yaml 2>/dev/null) | sha256sum | cut -d ' ' -f 1
}

next=$UPGRADE_CP_KEEP/next

# write_next VERSION PATCHES [kubelet]: fill `next` with folders like those of /. With `kubelet`, the kubelet's settings
# are renewed, too.
write_next() {
    local new
    begin_next
    write_manifests "$1" "$next$manifests"
    [ -z "${3-}" ] || renew_kubelet_settings "$2"
    # as in kubeadm's own upgrades: with new manifests come new certificates
    for new in "$next$manifests"/*.yaml; do
        cmp -s "$new" "$manifests/${new##*/}" || { renew_certificates && break; }
    done
    end_next
}

begin_next() {
    { rm -rf "$next" && (umask 077 && mkdir "$next") && copy_today; } ||
        fail "cannot write $next" "make room on the disk of this node, then apply again; nothing was changed"
}

end_next() {
    local socket
    # its backups, and the certificates that the kubelet renews by itself
    rm -r "$next/etc/kubernetes/tmp" "$next/var/lib/kubelet/pki"
    # The first kubeadm that writes this file takes the runtime's socket off the Node. From then on the node needs the file,
    # whatever becomes of the others. No kubelet reads it.
    socket=/var/lib/kubelet/instance-config.yaml
    [ -e "$socket" ] || [ ! -e "$next$socket" ] || { cp -a "$next$socket" "$socket" && flush "$socket"; } ||
        fail "cannot write $socket" "make room on the disk of this node, then apply again"
}

# Copy what kubeadm may write anew. Its own backups in /etc/kubernetes/tmp stay behind, and so does all that pods have below
# /var/lib/kubelet.
copy_today() {
    local path
    mkdir -p "$next/etc/kubernetes/tmp" "$next/var/lib/kubelet" || return
    for path in /etc/kubernetes/* /var/lib/kubelet/*.yaml /var/lib/kubelet/*.env /var/lib/kubelet/pki; do
        case $path in /etc/kubernetes/tmp | *'*'*) continue ;; esac
        cp -a "$path" "$next${path%/*}/" || return
    done
    # what an attempt left that nobody remembers
    find "$next" -name '.upgrade-cp-*' -delete
    pki=$(readlink -f "$(certificates_folder)")
    [ -e "$next$pki" ] || { mkdir -p "$next${pki%/*}" && cp -a "$pki" "$next${pki%/*}/"; }
}

# in_copy COMMAND…: run it in mounts of our own, where the copy lies above the node's folders.
in_copy() {
    # shellcheck disable=SC2016 # it is the shell inside that sees its variables
    unshare --mount --propagation slave /bin/sh -c '
        next=$1 pki=$2
        shift 2
        for folder in /etc/kubernetes /var/lib/kubelet "$pki"; do
            mount --bind "$next$folder" "$folder" || exit
        done
        exec "$@"
    ' sh "$next" "$pki" "$@" </dev/null
}

# kubeadm_in_copy ARGUMENT…: without systemctl on its PATH, kubeadm restarts nothing.
kubeadm_in_copy() {
    local said
    said=$(in_copy env -i PATH=/nowhere HOME=/root "$(command -v "$kubeadm")" "$@" 2>&1) ||
        fail "kubeadm $1 $2 cannot write this node's files: $(printf '%s' "$said" | tail -n 3 | tr '\n' ' ')" \
            "fix what it names, then apply again; nothing was changed"
}

# renew_kubelet_settings PATCHES
renew_kubelet_settings() {
    find_patches "$1"
    kubeadm_in_copy upgrade node --skip-phases=preflight,control-plane,addon ${all_patches:+--patches "$all_patches"}
}

renew_certificates() {
    kubeadm_in_copy certs renew all
}

# renew_names VERSION: a certificate keeps its names when it is renewed. With those that kubeadm-config asks for, it is a new one.
renew_names() {
    read_configuration "$1"
    api=$(configuration_version "$kubeadm")
    rm -f "$next$pki/apiserver.crt" "$next$pki/apiserver.key"
    { init_configuration && printf '%s\n' "$configuration"; } >"$next/etc/kubernetes/tmp/configuration"
    kubeadm_in_copy init phase certs apiserver --config /etc/kubernetes/tmp/configuration
}
