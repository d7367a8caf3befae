# Turn off the webhooks of a trial's API server, which has no network and could not reach them. `trial_dir` is the trial's directory
# (trial-stages.sh).

include pod-root trial-components

# Turn off every webhook that would make requests fail, including the API server's own.
remove_webhooks() {
    local server
    _remove_stored_webhooks
    for server in kube-apiserver kube-apiserver-today; do
        [ -e "$trial_dir/$server/pod" ] || continue
        echo 'word --audit-webhook-config-file=' >>"$trial_dir/$server/pod"
        if _has_authorization_webhook "$server"; then
            # A flag without `=` has its value on the next line.
            sed -i '/^word --authorization-[a-z-]*$/,+1d; /^word --authorization-/d' "$trial_dir/$server/pod"
            echo 'word --authorization-mode=Node,RBAC,AlwaysAllow' >>"$trial_dir/$server/pod"
        fi
    done
}

# Start the API server once with the settings for webhooks and the watch cache, if it has any, because the trial otherwise runs
# without them. It has validated them by the time it serves, and needs no objects for that. Call this before remove_webhooks.
validate_omitted_settings() {
    if grep -Eq '^word --(watch.cache.sizes|audit.webhook)' "$trial_dir/kube-apiserver/pod" ||
        _has_authorization_webhook kube-apiserver; then
        start_component kube-apiserver --etcd-prefix=/upgrade-cp-empty
        await_component kube-apiserver _apiserver_completes_handshake
        kill_component kube-apiserver
    fi
}

# Succeed once the API server completes a TLS handshake. With a blocking audit webhook, the response itself may never come.
_apiserver_completes_handshake() {
    trial_curl --max-time "$((2 * SLOWNESS))" --output /dev/null --write-out '%{time_appconnect}' "$url/livez" | grep -q '[1-9]'
}

# _has_authorization_webhook COMPONENT: in its flags, or in its AuthorizationConfiguration.
_has_authorization_webhook() {
    [ -n "$(trial_flag "$1" authorization-webhook-config-file)" ] ||
        grep -sqw Webhook "$trial_dir/$1/root/$(trial_flag "$1" authorization-config)"
}

# Admission webhooks are deleted from the copy. Conversion webhooks are turned off, or their custom resources could not be read.
# `value_file` has the definition that trial_etcdctl writes.
_remove_stored_webhooks() {
    local key value_file
    remove_from_copy mutatingwebhookconfigurations validatingwebhookconfigurations
    mkdir -p "$trial_dir/definitions"
    # etcdctl prints each key on one line, and its JSON on the next. awk saves each changed definition, and prints `FILE KEY`.
    trial_etcdctl get --prefix "$(storage_prefix)/apiextensions.k8s.io/customresourcedefinitions/" |
        awk -v folder="$trial_dir/definitions" '
        /^\// { key = $0 }
        sub(/"conversion":{"strategy":"Webhook"/, "\"conversion\":{\"strategy\":\"None\"") {
            file = folder "/" ++count
            print >file
            close(file)
            print file, key
        }
    ' >"$trial_dir/converted"
    while read -r value_file key; do
        trial_etcdctl put "$key" >/dev/null
    done <"$trial_dir/converted"
}
