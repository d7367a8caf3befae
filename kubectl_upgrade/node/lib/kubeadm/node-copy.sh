# Let kubeadm write this node's new files into a copy, `node_copy`, which has the same directories as /. Nothing on the node changes.
# begin_node_copy makes the copy, run_in_node_copy runs kubeadm on it, and finish_node_copy leaves only the files that kubeadm has
# written. In this file, `kubeadm` is the path of the binary that find_kubeadm has chosen, and PATCHES is none or standard (see
# find_patches).

include static-pod find-kubeadm kubeadm-flags render-manifests kept-settings kept-manifests certificate-names read-only-systemctl yaml

node_copy=$UPGRADE_CP_KEEP/next

# If a plan names the manifests that change, this has an entry such as kube-apiserver=sha256:… for each. The others are left
# unchanged, and kubeadm has to write exactly the files that were reviewed.
reviewed=
# shellcheck disable=SC2034 # actions validate their arguments with it
reviewed_pattern='(etcd|kube-(apiserver|controller-manager|scheduler))=sha256:[0-9a-f]{64}'

# require_reviewed DIRECTORY: fail the action if a new manifest in the directory has another hash than the one in `reviewed`. A manifest
# that `reviewed` does not list is replaced with the node's current one, so that it does not change.
require_reviewed() {
    local component new
    for component in $all_components; do
        new=$1/$component.yaml
        [ -e "$new" ] || continue
        case " $reviewed " in
            *" $component=sha256:$(sha256sum "$new" | cut -d ' ' -f 1) "*) ;;
            *" $component="*)
                fail "kubeadm would write a $component.yaml that differs from the one in the plan" \
                    "kubeadm-config, kubeadm or its patches have changed since the plan was made: ${abort_first}plan again"
                ;;
            *) cp "$manifests/$component.yaml" "$new" ;;
        esac
    done
}

# write_manifests VERSION DIRECTORY: write the manifests with which `kubeadm` would start VERSION on this control plane, including
# the manual edits that the plan keeps.
write_manifests() {
    local all_patches=
    [ ! -d "$patches" ] || all_patches=$patches
    read_configuration "$1"
    patch_manifests "$kubeadm"
    render_into "$kubeadm" "$all_patches" "$2"
    # kubeadm never downgrades etcd
    if is_older "$(manifest_tag etcd "$2/etcd.yaml")" "$(manifest_tag etcd)"; then
        cp "$manifests/etcd.yaml" "$2/etcd.yaml"
    fi
    [ -z "$reviewed" ] || require_reviewed "$2"
}

# hash_of_manifests DIRECTORY: print a hash that tells whether two sets of manifests are the same, except for an emulation.
hash_of_manifests() {
    (cd "$1" && grep -hv -e --emulated-version= etcd.yaml kube-*.yaml 2>/dev/null) | sha256sum | cut -d ' ' -f 1
}

# write_control_plane_files VERSION PATCHES [kubelet]: make the copy, and write the manifests for VERSION into it, with renewed
# certificates if a manifest changes. With `kubelet`, also write the kubelet's configuration.
write_control_plane_files() {
    local new
    begin_node_copy
    write_manifests "$1" "$node_copy$manifests"
    [ -z "${3-}" ] || renew_kubelet_settings "$2"
    # like kubeadm's own upgrade, renew the certificates whenever a manifest changes
    for new in "$node_copy$manifests"/*.yaml; do
        if ! cmp -s "$new" "$manifests/${new##*/}"; then
            renew_certificates && break
        fi
    done
    finish_node_copy
}

# Make the copy, and set `pki` to the resolved directory of certificates.
begin_node_copy() {
    pki=$(readlink -f "$(certificates_directory)")
    { rm -rf "$node_copy" && (umask 077 && mkdir "$node_copy") && copy_node_files; } ||
        fail "cannot write $node_copy" "$fix_disk_space; nothing was changed"
}

# Copy what kubeadm reads or writes, without its backups and the data of pods. Every file gets the time 0, so that finish_node_copy can
# tell which were written.
copy_node_files() {
    local path
    mkdir -p "$node_copy/etc/kubernetes/tmp" "$node_copy/var/lib/kubelet" || return
    for path in /etc/kubernetes/* /var/lib/kubelet/*.yaml /var/lib/kubelet/*.env /var/lib/kubelet/pki; do
        case $path in /etc/kubernetes/tmp | *'*'*) continue ;; esac
        cp -a "$path" "$node_copy${path%/*}/" || return
    done
    if [ ! -e "$node_copy$pki" ]; then
        mkdir -p "$node_copy${pki%/*}" || return
        cp -a "$pki" "$node_copy${pki%/*}/" || return
    fi
    # kubeadm would write to the node's own file through a symbolic link, so copy the content instead
    find "$node_copy$manifests" "$node_copy$pki" "$node_copy"/etc/kubernetes/*.conf \
        "$node_copy"/var/lib/kubelet/*.yaml "$node_copy"/var/lib/kubelet/*.env \
        -type l 2>/dev/null | while IFS= read -r path; do
            rm -f "$path" || exit
            if [ -e "${path#"$node_copy"}" ]; then
                cp -aL "${path#"$node_copy"}" "$path" || exit
            fi
        done || return
    # leftovers of an interrupted exchange
    find "$node_copy" -name '.upgrade-cp-*' -delete
    true >"$node_copy/etc/kubernetes/tmp/copied" && find "$node_copy" -type f -exec touch -d @0 {} +
}

# Leave only the files that were written since begin_node_copy. The node's own may have changed meanwhile, such as an audit log.
finish_node_copy() {
    find "$node_copy/etc/kubernetes" "$node_copy/var/lib/kubelet" "$node_copy$pki" ! -path "$node_copy/etc/kubernetes/tmp/*" \
        \( -type l -o -type f ! -newer "$node_copy/etc/kubernetes/tmp/copied" \) -delete
    # kubeadm's backups, and the certificates that the kubelet rotates itself
    rm -rf "$node_copy/etc/kubernetes/tmp" "$node_copy/var/lib/kubelet/pki"
}

# run_in_node_copy COMMAND…: run it in a private mount namespace, where the copy covers the node's directories and
# systemctl only answers queries.
run_in_node_copy() {
    local code socket=/var/lib/kubelet/instance-config.yaml
    # shellcheck disable=SC2016 # the inner shell expands these variables
    unshare --mount --propagation slave /bin/sh -c "$read_only_systemctl"'
        node_copy=$1 pki=$2
        shift 2
        for directory in /etc/kubernetes /var/lib/kubelet "$pki"; do
            mount --bind "$node_copy$directory" "$directory" || exit
        done
        use_read_only_systemctl /etc/kubernetes/tmp/bin && exec "$@"
    ' sh "$node_copy" "$pki" "$@" </dev/null
    code=$?
    # The first kubeadm that writes this file removes the runtime's socket from the Node. From then on the node needs the file,
    # whatever happens to the others. No kubelet reads it.
    if [ ! -e "$socket" ] && [ -e "$node_copy$socket" ]; then
        cp -a "$node_copy$socket" "$socket" || return
        flush "$socket" || return
    fi
    return "$code"
}

# run_kubeadm_in_node_copy ARGUMENT…: run the binary `kubeadm`, which the caller has chosen, in the copy.
run_kubeadm_in_node_copy() {
    with_plain_flags "$node_copy" run_in_node_copy env -u KUBECONFIG "$kubeadm" "$@"
}

# kubeadm_in_node_copy ARGUMENT…: the same without output, but an error fails the action.
kubeadm_in_node_copy() {
    local output
    output=$(run_kubeadm_in_node_copy "$@" 2>&1) ||
        fail "kubeadm $1 $2 cannot write this node's files: $(printf '%s' "$output" | tail -n 3 | tr '\n' ' ')" \
            "fix that error, then apply again; nothing was changed"
}

# renew_kubelet_settings PATCHES: let kubeadm regenerate the kubelet's config.yaml and kubeadm-flags.env in the copy. Fails the action if
# a manual edit would be lost.
renew_kubelet_settings() {
    find_patches "$1"
    kubeadm_in_node_copy upgrade node --skip-phases=preflight,control-plane,addon ${all_patches:+--patches "$all_patches"}
    require_kept_fields "$node_copy/var/lib/kubelet/config.yaml" "nothing was changed"
    drop_flag_gates "$node_copy"
}

# Renew all of kubeadm's certificates in the copy. Without --cert-dir, the flag's default would override certificatesDir.
renew_certificates() {
    kubeadm_in_node_copy certs renew all --cert-dir "$pki"
}

# renew_apiserver_names VERSION: issue a certificate for the API server with the SANs in kubeadm-config and those of the
# current one. `kubeadm certs renew` never adds a name.
renew_apiserver_names() {
    local wanted missing
    read_configuration "$1"
    issue_apiserver_certificate
    wanted=$(certificate_names "$pki/apiserver.crt" "$node_copy$pki/apiserver.crt" | sort -u)
    [ -n "$(missing_names "$wanted")" ] || return 0
    # Replace the section apiServer with one that lists all wanted names. Only its certSANs matter for the certificate.
    configuration=$(for key in $(printf '%s\n' "$configuration" | yaml_keys - | grep -vx apiServer); do
        printf '%s: %s\n' "$key" "$(printf '%s\n' "$configuration" | yaml_json - "$key")"
    done &&
        printf 'apiServer:\n  certSANs:\n' && printf '%s\n' "$wanted" | sed "s/.*/  - '&'/")
    issue_apiserver_certificate
    missing=$(missing_names "$wanted" | paste -s -d ' ')
    [ -z "$missing" ] || fail "the API server's new certificate would lack these names: $missing" \
        "add them to apiServer.certSANs in kubeadm-config, then abort and plan again; nothing was changed"
}

# Let kubeadm issue a new certificate and key for the API server in the copy, from the ClusterConfiguration in `configuration`.
issue_apiserver_certificate() {
    rm -f "$node_copy$pki/apiserver.crt" "$node_copy$pki/apiserver.key"
    kubeadm_input '' >"$node_copy/etc/kubernetes/tmp/configuration"
    kubeadm_in_node_copy init phase certs apiserver --config /etc/kubernetes/tmp/configuration
}

# missing_names NAMES: print those of these SANs, one per line, that the API server's certificate in the copy lacks.
missing_names() {
    printf '%s\n' "$1" | grep -Fxv -e "$(certificate_names "$node_copy$pki/apiserver.crt")"
}
