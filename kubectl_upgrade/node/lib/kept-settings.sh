# Settings of people that this run gives back after kubeadm, as keep-settings.sh has remembered them.

kept_objects=$UPGRADE_CP_KEEP/kept-objects
kept_fields=$UPGRADE_CP_KEEP/kept-kubelet.yaml
# names of what the plan gives up
# shellcheck disable=SC2034 # others read it
lost_names=$UPGRADE_CP_KEEP/lost-settings

# kubelet_fields: print those fields of this node's config.yaml that are named on stdin, as a patch; `null` takes away one that
# is not there.
kubelet_fields() {
    local name
    while read -r name; do
        awk -v name="$name" '
            /^[^ #-]/ { on = index($0, name ":") == 1; found += on }
            on { print }
            END { if (!found) print name ": null" }
        ' /var/lib/kubelet/config.yaml
    done
}

# find_patches none|standard: set `all_patches` to the folder that kubeadm has to use; empty when there is none. With fields to
# keep, that is a copy of the node's own folder, and one patch more.
find_patches() {
    local copied
    all_patches=
    [ "$1" = none ] || all_patches=/etc/kubernetes/patches
    [ -s "$kept_fields" ] || return 0
    copied=$UPGRADE_CP_KEEP/patches
    { rm -rf "$copied" && mkdir "$copied" && { [ -z "$all_patches" ] || cp -R "$all_patches/." "$copied/"; } &&
        cp "$kept_fields" "$copied/kubeletconfiguration-kept+merge.yaml"; } ||
        fail "cannot write $copied" "make room on the disk of this node, then apply again"
    all_patches=$copied
}

# give_back OBJECT: give it the settings that are in $kept_objects and that it has no more.
give_back() {
    local wanted
    for _ in 1 2 3 4 5; do
        request "$1"
        # shellcheck disable=SC2154 # request sets it
        [ "$code" != 404 ] || return 0
        [ "$code" = 200 ] || break
        # the second file are the present settings
        wanted=$(printf '%s\n' "$answer" | settings | awk -v object="$1" '
            NR == FNR {
                if (index($2, object "/") != 1) next
                word = $1
                sub(/^[^ ]* [^ ]* /, "")
                if (word == "lost") lost[++count] = $0; else back[$0] = 1
                next
            }
            { there[$0] = 1 }
            $0 in back { changed = 1; next }
            { print }
            END {
                for (i = 1; i <= count; i++) if (!(lost[i] in there)) { print lost[i]; changed = 1 }
                exit !changed
            }
        ' "$kept_objects" -) || return 0
        printf '%s\n' "$wanted" | object_of >"$kept_objects.body"
        request "$1" --request PUT --header 'Content-Type: application/json' --data-binary "@$kept_objects.body"
        rm "$kept_objects.body"
        # 409: somebody else has changed it meanwhile
        case $code in
            200) say "$1 has its settings back" && return 0 ;;
            409) ;;
            *) break ;;
        esac
    done
    fail "giving $1 its settings back: $code $(printf '%s' "$answer" | tr '\n' ' ' | cut -c 1-400)" \
        "see whether the API server on this node is healthy, then apply again"
}

# Give all objects back what kubeadm has taken.
give_objects_back() {
    local object
    [ -s "$kept_objects" ] || return 0
    await_apiserver
    # shellcheck disable=SC2013 # names of objects have no blanks
    for object in $(cut -d ' ' -f 2 "$kept_objects" | cut -d / -f 1,2 | sort -u); do
        give_back "$object"
    done
}
