# Find the manual edits of the kubelet's config.yaml just before kubeadm replaces it. The plan's list is not enough, because it has only
# the edits that existed when the plan was made. The entry point is find_kubelet_edits.
#
# kubeadm generates the file from the ConfigMap kubelet-config. A top-level field counts as an edit if it differs both from that ConfigMap
# as the run first saw it (the baseline) and from the ConfigMap as it is now. So changes of the ConfigMap during the run, including those
# of a new kubeadm, are still rolled out. These fields are not kept:
# - those that the plan lets kubeadm regenerate;
# - those in a kubeadm patch that is newer than the file;
# - if the plan regenerates none, those that a kubelet-config sets which is newer than the file. They are called superseded.

include dropped-gates kubelet-args kubelet-config kubelet-sources yaml

# what keep-settings has recorded: the fields to keep, and the names of those to regenerate
planned_fields=$UPGRADE_CP_KEEP/kept-kubelet.yaml
regenerated_fields=$UPGRADE_CP_KEEP/regenerated-kubelet
# the result of find_kubelet_edits, as lines `NAME: JSON`
kept_fields=$UPGRADE_CP_KEEP/kubelet-edits.yaml
_baseline=$UPGRADE_CP_KEEP/kubelet-baseline

# kubelet_fields FILE: read field names from stdin, one per line, and print `NAME: JSON` with the value of each in this config.yaml, such
# as `maxPods: 200`. A missing field is `null`. Returns 1 if the file cannot be read.
kubelet_fields() {
    local name json
    while read -r name; do
        json=$(yaml_json "$1" "$name") && printf '%s: %s\n' "$name" "$json" || return 1
    done
}

# all_kubelet_fields FILE: print all of its fields in the same way.
all_kubelet_fields() {
    parse_yaml "$1" 'END {
        id = parse()
        for (n = 1; n <= size[id]; n++) {
            field = value[keys[id, n]]
            if (field ~ /^[A-Za-z][A-Za-z0-9]*$/ && member(id, field) == items[id, n]) print field ": " json(items[id, n])
        }
    }'
}

# _settings FILE: print `NAME: JSON` for the fields that are compared. This omits those that kubeadm always manages, and the empty values
# that it writes for unset fields (null, "0s" and {}). Returns 1 if the file cannot be read.
_settings() {
    local fields
    fields=$(all_kubelet_fields "$1") || return 1
    print_lines "$fields" | sed -E '/^(apiVersion|kind|containerRuntimeEndpoint): /d; /^[^ ]* (null|"0s"|\{\})$/d'
}

# Read the ConfigMap kubelet-config as JSON from stdin, and print its settings like _settings. Returns 1 if stdin is an error message.
_shared_settings() {
    local text
    text=$(yaml_value - data/kubelet) && printf '%s\n' "$text" | _settings -
}

# _last_write IGNORED: print when the ConfigMap on stdin was last changed by a field manager that this pattern does not match.
_last_write() {
    parse_yaml - 'END {
        list = find(parse(), "metadata/managedFields")
        for (n = 1; n <= size[list]; n++) if (get(items[list, n], "manager") !~ ignored) print get(items[list, n], "time")
    }' -v ignored="^($1)\$" | sort | tail -n 1
}

# _is_before TIME: was config.yaml written before then? False if TIME is empty.
_is_before() {
    [ -n "$1" ] && [ "$(stat -L -c %Y "$kubeadm_kubelet_config")" -lt "$(date -d "$1" +%s)" ]
}

# Record kubelet-config, unless this run has done so. Call it before the run changes that ConfigMap. The record has these lines:
#   shared NAME: JSON     a field of kubelet-config
#   outdated NAME: JSON   a field of config.yaml, if an operator has changed kubelet-config since that file was written
#   current               nobody has changed kubelet-config since then, so a field that the file lacks was deleted from it
# Returns 1 if the ConfigMap cannot be read.
record_kubelet_baseline() {
    local config_map shared
    if [ -e "$_baseline" ] && ! in_prepare; then
        return 0
    fi
    [ -f "$kubeadm_kubelet_config" ] || return 1
    config_map=$(kubelet_config_map)
    shared=$(printf '%s\n' "$config_map" | _shared_settings) || return 1
    (
        umask 077
        {
            print_lines "$shared" | sed 's/^/shared /'
            if _is_before "$(printf '%s\n' "$config_map" | _last_write 'kubeadm|upgrade-cp')"; then
                _settings "$kubeadm_kubelet_config" | sed 's/^/outdated /'
            elif ! _is_before "$(printf '%s\n' "$config_map" | _last_write '')"; then
                echo current
            fi
        } >"$_baseline.new" && commit_file "$_baseline.new" "$_baseline"
    )
}

# _compare_with_baseline SETTINGS: print `edited NAME` or `superseded NAME` for each field that differs from kubelet-config. SETTINGS is
# the output of _settings for config.yaml. awk reads lines `SOURCE NAME: JSON` into field[SOURCE, NAME], where SOURCE is `shared` or
# `outdated` (from the baseline), `now` (the ConfigMap at present) or `here` (config.yaml). An unset field is "". `reviewed` is true if
# the plan regenerates any field. Appending "" makes awk compare strings, not numbers.
_compare_with_baseline() {
    local now
    now=$(kubelet_config_map | _shared_settings)
    {
        cat "$_baseline" 2>/dev/null
        print_lines "$now" | sed 's/^/now /'
        print_lines "$1" | sed 's/^/here /'
    } | awk -v has_now="${now:+1}" -v file="$regenerated_fields" '
        BEGIN { while ((getline line <file) > 0) { regenerated[line] = 1; reviewed = 1 } }
        $1 == "current" { current = 1; next }
        { name = substr($2, 1, length($2) - 1); names[name] = 1; field[$1, name] = substr($0, length($1 $2) + 3) }
        END {
            for (name in names) {
                here = field["here", name]; shared = field["shared", name]
                if (here "" == shared "" || name in regenerated || (here == "" && !current)) continue
                if (has_now && here "" == field["now", name] "") continue
                print (!reviewed && shared != "" && here != "" && here "" == field["outdated", name] "" ? "superseded" : "edited"), name
            }
        }' | sort
}

# _is_in_newer_patch NAME: does a kubeadm patch for the kubelet that is newer than config.yaml mention this field, outside comments?
_is_in_newer_patch() {
    find -L /etc/kubernetes/patches -type f -name 'kubeletconfiguration*' -newer "$kubeadm_kubelet_config" \
        -exec sed 's/#.*//' {} + 2>/dev/null | grep -qw -e "$1"
}

# _fields_that_are edited|superseded DIFFERENCES: print the names of the fields of that kind in DIFFERENCES, the output of
# _compare_with_baseline, except for those in a newer patch.
_fields_that_are() {
    local name
    for name in $(printf '%s\n' "$2" | sed -n "s/^$1 //p"); do
        _is_in_newer_patch "$name" || echo "$name"
    done
}

# Write the current values of the edited fields, and of those that the plan keeps, to $kept_fields.
find_kubelet_edits() {
    local settings differences='' names fields superseded
    if [ -f "$kubeadm_kubelet_config" ] && kubelet_reads_kubeadm_config; then
        settings=$(_settings "$kubeadm_kubelet_config") || fail_for_kubelet_syntax
        if [ -n "$settings" ] && ! record_kubelet_baseline; then
            info "cannot read the ConfigMap kubelet-config to find manual edits, so $kubeadm_kubelet_config keeps all of its values"
        fi
        [ -z "$settings" ] || differences=$(_compare_with_baseline "$settings")
    fi
    names=$({
        yaml_keys "$planned_fields"
        _fields_that_are edited "$differences"
    } | sort -u)
    if [ -f "$kubeadm_kubelet_config" ]; then
        fields=$(print_lines "$names" | kubelet_fields "$kubeadm_kubelet_config") || fail_for_kubelet_syntax
    else
        fields=$(cat "$planned_fields" 2>/dev/null)
    fi
    # shellcheck disable=SC2046 # a list of words
    fields=$(print_lines "$fields" | json_without_gates $(cat "$dropped_gates" 2>/dev/null))
    if [ -e "$kept_fields" ] && [ "$fields" = "$(cat "$kept_fields")" ]; then
        return 0
    fi
    (umask 077 && print_lines "$fields" >"$kept_fields") || fail_to_write "$kept_fields"
    [ -z "$names" ] || info "$kubeadm_kubelet_config keeps its own $(print_lines "$names" | paste -s -d ' ')"
    superseded=$(_fields_that_are superseded "$differences" | grep -Fxv -e "$names" | paste -s -d ' ')
    [ -z "$superseded" ] || warn "kubelet-config is newer than $kubeadm_kubelet_config, and replaces its $superseded"
}

fail_for_kubelet_syntax() {
    fail "cannot read the settings to keep from $kubeadm_kubelet_config, which is missing or uses unsupported YAML syntax" \
        "rewrite it as plain YAML or JSON, then apply again; nothing was changed"
}
