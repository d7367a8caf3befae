# Keep manual edits of static pod manifests. A plan names them, such as kube-apiserver/--v or etcd/env:TZ. They reach kubeadm as
# patches, so it writes the same manifests whether it restarts the components itself or not.

include render-manifests kept-settings yaml dropped-gates

# The directory with this run's record of the edits:
#   names       the settings to keep, one per line, such as kube-apiserver/--v
#   patches/    the node's edited manifests, as patches for kubeadm
#   edited/     the same manifests, reformatted by kubeadm
#   rendered/   the manifests that the new kubeadm would write without the edits
kept_manifests=$UPGRADE_CP_KEEP/kept-manifests

# Print the components that have an edit to keep.
edited_components() {
    cut -d / -f 1 "$kept_manifests/names" | sort -u
}

# Turn the manifest on stdin into a merge patch that replaces the whole pod: one document that deletes everything, and one that adds the
# manifest.
replacing_patch() {
    printf '%s\n' '{"metadata": null, "spec": null}' ---
    first_document -
}

# record_manifests NAMES: save the names, one per line, and the manifests that they refer to. These may be in any style of YAML.
# Given to kubeadm as patches, they come back in its own layout, which is all that merge_edits has to understand.
record_manifests() {
    local component edited
    rm -rf "$kept_manifests"
    [ -n "$1" ] || return 0
    { mkdir -p "$kept_manifests/patches" && printf '%s\n' "$1" >"$kept_manifests/names"; } || fail_to_write "$kept_manifests"
    for component in $(edited_components); do
        [ -f "$manifests/$component.yaml" ] || fail "this node has no $component.yaml" "${abort_first}plan again"
        replacing_patch <"$manifests/$component.yaml" >"$kept_manifests/patches/$component+merge.yaml" ||
            fail_to_write "$kept_manifests"
    done
    read_configuration "$(kubeadm version -o short </dev/null)"
    render_into kubeadm "$kept_manifests/patches" "$kept_manifests/edited"
    [ -s "$dropped_gates" ] || return 0
    for component in $(edited_components); do
        edited=$kept_manifests/edited/$component.yaml
        { manifest_without_dropped_gates "$edited" >"$edited.new" && mv "$edited.new" "$edited"; } || fail_to_write "$edited"
    done
}

keeps_manifest_edits() {
    [ -s "$kept_manifests/names" ]
}

# patch_manifests KUBEADM: add a patch for each edited manifest to the directory `all_patches`. The patch holds the whole manifest that
# this kubeadm renders from `configuration` and the other patches, with the edits applied. A smaller patch could not change a single flag,
# because the flags are a plain list.
patch_manifests() {
    local component merged
    keeps_manifest_edits || return 0
    render_into "$1" "$all_patches" "$kept_manifests/rendered"
    for component in $(edited_components); do
        merged=$(merge_edits "$component") ||
            fail "cannot merge the manual edits into $component.yaml" "${abort_first}plan again"
        add_patch "$component" "$(printf '%s\n' "$merged" | replacing_patch)"
    done
}

# merge_edits COMPONENT: print the rendered manifest, with the named settings as they are in the edited one. Both are split into
# settings, which have the same names as in facts/hosts/rendered.py, and are in groups such as `env` or `volumes`.
# Returns 1 unless both manifests have the component's container.
#
# The program relies on kubeadm's fixed indentation. A setting is a piece of the manifest's text:
#   group          name               text
#   command        --v                - --v=2
#   env            env:TZ             - name: TZ, and the lines below it
#   volumeMounts   mount:/etc/audit   - mountPath: /etc/audit, and the lines below it
#   container      resources          resources:, and the lines below it
#   spec           priority           priority: 2000001000
# Its variables are:
#   kept[COMPONENT/NAME]    the settings to keep, from the first input file
#   document[FILE, KEY]     the lines below the top-level key `metadata:` or `spec:` of a manifest
#   side                    the manifest that is being split: "edited" or "rendered"
#   size[SIDE, GROUP]       the number of settings in a group; names[SIDE, GROUP, N] and texts[SIDE, GROUP, N] describe each
#   done[GROUP, NAME]       whether an edited setting has been printed
merge_edits() {
    awk -v component="$1" '
        # Split text into chunks that each begin with a line that matches `start`, store them in `found`, and return their number. Lines
        # before the first match are dropped.
        function chunks(text, start, found,    lines, total, i, count) {
            total = split(text, lines, "\n")
            for (i = 1; i < total; i++) {
                if (lines[i] ~ start) found[++count] = ""
                if (count) found[count] = found[count] lines[i] "\n"
            }
            return count + 0
        }
        # Return the key of the text `key: value`.
        function key_of(text) { sub(/:[ \n].*/, "", text); gsub(/[ "\047]/, "", text); return text }
        # Return the value of `key` in a list item whose dash is indented by `indent`, or "".
        function field(item, indent, key) {
            if (!match("\n" item, "\n" indent "(- |  )" key ": [^\n]*")) return ""
            item = substr("\n" item, RSTART, RLENGTH)
            sub(/^[^:]*: /, "", item); gsub(/["\047]/, "", item)
            return item
        }
        function add(group, name, text) {
            names[side, group, ++size[side, group]] = name
            texts[side, group, size[side, group]] = text
        }
        # Add each item of a list as a setting. Its name is `prefix`, a colon, and the value of its field `key`.
        function add_list(group, text, indent, prefix, key,    items, count, i) {
            count = chunks(text, "^" indent "- ", items)
            for (i = 1; i <= count; i++) add(group, prefix ":" field(items[i], indent, key), items[i])
        }
        # Add each flag of `command` or `args` as a setting, named like --audit-log-path. A word that does not begin with a dash belongs
        # to the flag before it, and the words before the first flag are the setting `command`. The 7 skips the indentation with the key
        # line, or with the dash of an item.
        function add_flags(group, text,    items, count, i, name) {
            count = chunks(text, "^    - ([\"\047]?-|[|>])", items)
            add(group, "command", substr(text, length(group) + 7, (count ? index(text, items[1]) : length(text) + 1) - length(group) - 7))
            for (i = 1; i <= count; i++) {
                name = substr(items[i], 7)
                sub(/^[|>][^\n]*\n */, "", name); sub(/[=\n].*/, "", name); gsub(/["\047]/, "", name); gsub(/_/, "-", name)
                add(group, name == "-v" ? "--v" : name, items[i])
            }
        }
        # Add each field of a mapping whose keys are indented by `indent`. Lists and maps that have named entries are split further, and
        # so is the container of the component. Any other container is one setting.
        function add_fields(group, text, indent,    found, count, i, key, items, total, j) {
            count = chunks(text, "^" indent "[^ :-]", found)
            for (i = 1; i <= count; i++) {
                key = key_of(found[i])
                if (group == "annotations" || group == "labels") add(group, substr(group, 1, length(group) - 1) ":" key, found[i])
                else if (key == "annotations" || key == "labels") add_fields(key, found[i], "    ")
                else if (key == "command" || key == "args") add_flags(key, found[i])
                else if (key == "env") add_list(key, found[i], indent, "env", "name")
                else if (key == "ports") add_list(key, found[i], indent, "port", "name")
                else if (key == "volumeMounts") add_list(key, found[i], indent, "mount", "mountPath")
                else if (key == "volumes") add_list(key, found[i], indent, "volume", "name")
                else if (key != "containers") add(group, key, found[i])
                else {
                    total = chunks(found[i], "^  - ", items)
                    for (j = 1; j <= total; j++) {
                        key = field(items[j], "  ", "name")
                        if (key != component) add("sidecars", "container:" key, items[j])
                        else { add_fields("container", "    " substr(items[j], 5), "    "); containers++ }
                    }
                }
            }
        }
        # Return the edited text of a setting, including all repetitions of a flag. Returns "" if the edit has deleted the setting, or if
        # it has been returned before.
        function edits(group, name,    i, text) {
            for (i = 1; i <= size["edited", group]; i++) if (names["edited", group, i] == name) text = text texts["edited", group, i]
            return done[group, name]++ ? "" : text
        }
        # Print a group below its header: the rendered settings in their order, with the kept ones replaced, and then the kept settings
        # that only the edited manifest has. Prints nothing for an empty group.
        function print_group(group, header,    i, name, text) {
            for (i = 1; i <= size["rendered", group]; i++) {
                name = names["rendered", group, i]
                text = text ((component "/" name) in kept ? edits(group, name) : texts["rendered", group, i])
            }
            for (i = 1; i <= size["edited", group]; i++)
                if ((component "/" names["edited", group, i]) in kept) text = text edits(group, names["edited", group, i])
            if (text != "") printf "%s%s", header, text
        }
        FILENAME == ARGV[1] { kept[$0] = 1; next }
        /^[a-z]/ { section = $1; next }
        { document[FILENAME, section] = document[FILENAME, section] $0 "\n" }
        END {
            for (file = 2; file <= 3; file++) {
                side = file == 2 ? "edited" : "rendered"
                add_fields("metadata", document[ARGV[file], "metadata:"], "  ")
                add_fields("spec", document[ARGV[file], "spec:"], "  ")
            }
            if (containers != 2) exit 1
            print_group("metadata", "metadata:\n"); print_group("annotations", "  annotations:\n"); print_group("labels", "  labels:\n")
            print_group("container", "spec:\n  containers:\n  -\n")
            count = split("command args env ports volumeMounts", lists, " ")
            for (n = 1; n <= count; n++) print_group(lists[n], "    " lists[n] ":\n")
            print_group("sidecars", ""); print_group("volumes", "  volumes:\n"); print_group("spec", "")
        }
    ' "$kept_manifests/names" "$kept_manifests/edited/$1.yaml" "$kept_manifests/rendered/$1.yaml"
}
