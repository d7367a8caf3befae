# Preserve the settings of the kubelet and of API objects that keep-settings has recorded in this run, and other edits of config.yaml.

include saved-objects kubeadm-objects kubelet-edits yaml

# The file with the settings of API objects to keep, as compare_objects (kubeadm-objects.sh) prints them:
#   lost NAME SETTING   the user's setting, which kubeadm removes or overwrites
#   back NAME SETTING   a setting that kubeadm writes, and that the object did not have
#   absent OBJECT       an object that the user has deleted, and that kubeadm creates again
# An OBJECT is written like deployments/coredns, and each NAME starts with its object. A SETTING is a line of flatten_object.
kept_objects=$UPGRADE_CP_KEEP/kept-objects
# the names of settings that the plan lets kubeadm overwrite
# shellcheck disable=SC2034 # keep-settings and the trial use it
lost_names=$UPGRADE_CP_KEEP/lost-settings

# require_kept_fields FILE OUTCOME: fail the action unless FILE, a config.yaml that kubeadm has written, has the values in the file
# `kept_fields` (kubelet-edits.sh). OUTCOME ends the error message, as in "nothing was changed".
require_kept_fields() {
    local name lost=''
    [ -s "$kept_fields" ] || return 0
    for name in $(yaml_keys "$kept_fields"); do
        [ "$(yaml_json "$1" "$name")" = "$(yaml_json "$kept_fields" "$name")" ] || lost="${lost:+$lost, }$name"
    done
    [ -z "$lost" ] || fail "kubeadm does not keep these settings of /var/lib/kubelet/config.yaml, although a patch sets them: $lost; $2" \
        "remove them from /var/lib/kubelet/instance-config.yaml, which overrides patches, then apply again"
}

# find_patches none|standard: set `all_patches` to the directory for kubeadm's --patches, or to nothing if there are no patches.
# `standard` includes the node's /etc/kubernetes/patches. In both cases, a patch is added that keeps the manual edits of the kubelet's
# config.yaml.
find_patches() {
    all_patches=
    [ "$1" = none ] || all_patches=/etc/kubernetes/patches
    find_kubelet_edits
    # the first document removes the fields, so that a map does not gain the keys that it has in kubelet-config
    [ ! -s "$kept_fields" ] ||
        add_patch kubeletconfiguration "$(yaml_keys "$kept_fields" | sed 's/$/: null/' && echo --- && cat "$kept_fields")"
}

# add_patch TARGET TEXT: add a merge patch to `all_patches`, which becomes a copy of the node's directory. kubeadm reads patches in
# alphabetical order, subdirectories included, so this one is applied last.
add_patch() {
    local copy="$UPGRADE_CP_KEEP/patches"
    if [ "$all_patches" != "$copy" ]; then
        { rm -rf "$copy" && mkdir -p "$copy/zz-kept" && { [ -z "$all_patches" ] || cp -RL "$all_patches/." "$copy/"; }; } ||
            fail_to_write "$copy"
        all_patches=$copy
    fi
    printf '%s\n' "$2" >"$copy/zz-kept/$1+merge.yaml" || fail_to_write "$copy"
}

# Can the installed kubeadm upgrade or skip single add-ons? It can since v1.32.
has_add_on_phases() {
    kubeadm upgrade node --help 2>/dev/null </dev/null | grep -q /kube-proxy
}

# Print the add-ons that stay deleted, by the names of their kubeadm phases.
deleted_add_ons() {
    sed -n 's,^absent \(daemonsets\|deployments\)/,,p' "$kept_objects" 2>/dev/null
}

# Print the subphase of `addon` that upgrades the other add-ons; nothing if both stay deleted.
add_on_phase() {
    case $(deleted_add_ons) in
        '') echo all ;;
        coredns) echo kube-proxy ;;
        kube-proxy) echo coredns ;;
    esac
}

# recorded_settings lost|back OBJECT: print the SETTING of each such line that is recorded for the object.
recorded_settings() {
    sed -n "s|^$1 $2/[^ ]* ||p" "$kept_objects"
}

# with_kept_settings OBJECT: print the object's current settings, from the file $kept_objects.current, without those that kubeadm has
# added (`back`) and with those that it has removed (`lost`).
with_kept_settings() {
    recorded_settings back "$1" | grep -Fxv -f - "$kept_objects.current"
    recorded_settings lost "$1" | grep -Fxv -f "$kept_objects.current"
}

# restore_object OBJECT: restore its recorded settings. If it was absent and kubeadm has created it, delete it. Tries up to five times
# after a conflict, and otherwise fails the action. Creates $kept_objects.restart if kube-proxy has to be restarted.
restore_object() {
    local wanted outcome
    for _ in 1 2 3 4 5; do
        request_object "$1"
        [ "$code" != 404 ] || return 0
        [ "$code" = 200 ] || break
        if cut -d ' ' -f 1,2 "$kept_objects" | grep -Fxq "absent $1"; then
            case $answer in *'"manager": "kubeadm"'*) ;; *) return 0 ;; esac
            outcome="deleted $1, which kubeadm has created"
            request_object "$1" --request DELETE
        else
            printf '%s\n' "$answer" | flatten_object >"$kept_objects.current" || fail_to_write "$kept_objects.current"
            wanted=$(with_kept_settings "$1")
            [ "$wanted" != "$(cat "$kept_objects.current")" ] || return 0
            outcome="restored the settings of $1"
            [ "$1" != configmaps/kube-proxy ] || : >"$kept_objects.restart"
            printf '%s\n' "$wanted" | unflatten_object >"$kept_objects.body"
            request_object "$1" --request PUT --header 'Content-Type: application/json' --data-binary "@$kept_objects.body"
            rm "$kept_objects.body"
        fi
        case $code in
            200)
                info "$outcome"
                return 0
                ;;
            409) ;; # someone else has changed it meanwhile
            *) break ;;
        esac
    done
    fail_to_restore "$1"
}

# fail_to_restore OBJECT: fail the action with `code` and `answer`, the response to the last request.
fail_to_restore() {
    fail "cannot restore $1 after kubeadm: $code $(printf '%s' "$answer" | one_line 400)" "$fix_apiserver"
}

# kube-proxy reads its kubeconfig only when it starts, so a pod that started before its ConfigMap was restored would keep kubeadm's
# address of the API server. Do what `kubectl rollout restart` does; the rollout has only just begun.
restart_kube_proxy() {
    local annotation
    annotation="\"kubectl.kubernetes.io/restartedAt\": \"$(date -u +%Y-%m-%dT%H:%M:%SZ)\""
    request_object daemonsets/kube-proxy --request PATCH --header 'Content-Type: application/merge-patch+json' \
        --data-binary "{\"spec\": {\"template\": {\"metadata\": {\"annotations\": {$annotation}}}}}"
    case $code in 200 | 404) rm "$kept_objects.restart" ;; *) fail_to_restore daemonsets/kube-proxy ;; esac
}

# Restore everything in the API that was recorded.
restore_kept_objects() {
    local object
    [ -s "$kept_objects" ] || return 0
    await_apiserver
    # shellcheck disable=SC2013 # names of objects have no spaces
    for object in $(cut -d ' ' -f 2 "$kept_objects" | cut -d / -f 1,2 | sort -u); do
        restore_object "$object"
    done
    [ ! -e "$kept_objects.restart" ] || restart_kube_proxy
}
