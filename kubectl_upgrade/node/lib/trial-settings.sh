# Let the new kubeadm upgrade the add-ons of the copy, and see which settings of people are gone then.

include find-kubeadm render-manifests kept-settings trial-external-etcd kubeadm-objects render-kubelet

# The action ends where something is lost that the plan does not name: somebody has set it since.
tell_lost_settings() {
    local differences server object unnamed
    differences=$place/differences
    server=$url
    { configuration=$(cluster_configuration "$server") && (compare_all); } >"$differences" 2>"$place/said" ||
        { say "not tried: what the upgrade takes away in the API: $(last_line "$(cat "$place/said")")" && return; }
    grep -q '^lost ' "$differences" || return 0
    find_kubeadm "$version"
    # shellcheck disable=SC2016 # it is the shell inside that sees its variables
    on_copy 'env -u KUBECONFIG "$@" </dev/null' "$kubeadm" upgrade apply phase addon all "$version" >"$place/said" 2>&1 ||
        fail "kubeadm $version cannot upgrade the add-ons: $(tail -n 3 "$place/said" | tr '\n' ' ')" \
            "fix what it names, then apply again; nothing was changed"
    give_objects_back >/dev/null
    unnamed=$(sed -n 's,^lost \([^/]*/[^/]*\)/.*,\1,p' "$differences" | sort -u | while read -r object; do
        request "$object"
        printf '%s\n' "$answer" | settings | awk -v object="$object" -v names="$lost_names" '
            BEGIN { while ((getline name <names) > 0) named[name] = 1 }
            NR == FNR { there[$0] = 1; next }
            $1 == "lost" && index($2, object "/") == 1 && !($2 in named) {
                name = $2
                sub(/^[^ ]* [^ ]* /, "")
                if (!($0 in there)) print name
            }
        ' - "$differences"
    done | sort -u | head -n 20)
    [ -z "$unnamed" ] || fail "kubeadm $version would take away what the plan does not name: $(echo "$unnamed" | tr '\n' ' ')" \
        "somebody has set that since: end this run with 'kubectl upgrade-cp abort' and plan again; nothing was changed"
}
