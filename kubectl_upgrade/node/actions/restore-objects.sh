#!/bin/sh
# Restore kubeadm's ConfigMaps and add-ons in the API from BACKUP (1a2b3c4d-v1.37.3). An add-on that was disabled in kubeadm-config
# is not restored, because the upgrade has not changed it. CoreDNS keeps its number of replicas.

. "${0%/*}/../lib/action.sh"
include saved-objects backup-files yaml

# send METHOD URL: send the object without uid and resourceVersion, so that it replaces whatever is there. Sets `code` and `answer`.
send() {
    printf '%s' "$object" | sed 's/"resourceVersion":"[0-9]*",\{0,1\}//; s/"uid":"[0-9a-f-]*",//' >"$extracted/object" ||
        fail_to_write "$extracted/object"
    request_as_admin --request "$1" --header 'Content-Type: application/json' --data-binary "@$extracted/object" "$2"
}

# saved_setting PATH: print a field of the backup's ClusterConfiguration.
saved_setting() {
    sed -n 's,^[^ ]*/configmaps/kubeadm-config ,,p' "$extracted/$objects_file" | yaml_value - data/ClusterConfiguration | yaml_value - "$1"
}

# was_disabled OBJECT: succeed if it belongs to an add-on that the backup's ClusterConfiguration disables. v1beta3 has no such
# fields, so kubeadm ignores them there.
was_disabled() {
    local add_on
    case $1 in */coredns) add_on=dns ;; */kube-proxy) add_on=proxy ;; *) return 1 ;; esac
    [ "$(saved_setting "$add_on/disabled")" = true ] && [ "$(saved_setting apiVersion)" != kubeadm.k8s.io/v1beta3 ]
}

# keep_replicas URL: give `object` the number of replicas that the Deployment has now. An upgrade does not change that either.
keep_replicas() {
    local replicas
    if request_as_admin "$1"; then
        replicas=$(printf '%s\n' "$answer" | yaml_value - spec/replicas | grep -Ex '[0-9]+') || return 0
        object=$(printf '%s' "$object" | sed "s/\"spec\":{\"replicas\":[0-9]*/\"spec\":{\"replicas\":$replicas/")
    elif [ "$code" != 404 ]; then
        fail "cannot read $name: $(printf '%s' "$answer $code" | one_line 400)" "$fix_apiserver"
    fi
}

find_backup "$1"
extract_backup "./$objects_file"
await_apiserver
# Each line of the file is an object's path in the API, and then its JSON.
while read -r path object; do
    name=${path##*/kube-system/}
    if was_disabled "$name"; then
        info "not restoring $name: kubeadm does not manage it, so the upgrade has not changed it"
        continue
    fi
    [ "$name" != deployments/coredns ] || keep_replicas "$server$path"
    send PUT "$server$path"
    # 404 alone might mean that the API server does not know the path yet
    case $code:$name:$answer in
        404:configmaps/kubeadm-config:*'"reason":"NotFound"'* | 404:configmaps/kubelet-config:*'"reason":"NotFound"'*)
            info "$name is missing: creating it, because kubeadm needs it"
            send POST "$server${path%/*}"
            ;;
        404:*'"reason":"NotFound"'*)
            info "not restoring $name: it was deleted after the upgrade"
            continue
            ;;
        422:*'"field":"spec.selector"'*)
            info "not restoring $name: it was recreated with another selector after the upgrade"
            continue
            ;;
    esac
    case $code in
        200 | 201) info "restored $name" ;;
        *) fail "cannot restore $name: $(printf '%s' "$answer $code" | one_line 400)" "$fix_apiserver" ;;
    esac
done <"$extracted/$objects_file"
rm -r "$extracted"
