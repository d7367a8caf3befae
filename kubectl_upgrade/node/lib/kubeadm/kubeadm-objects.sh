# Compare the API objects of CoreDNS and kube-proxy with what kubeadm would write, setting by setting. This finds the manual edits that an
# upgrade would overwrite. The entry point is compare_objects, at the end of the file.
#
# An OBJECT is a resource and a name, such as deployments/coredns. A setting is one line of flatten_object. The comparison works in a
# temporary directory, `scratch`, with these files:
#   deployments-coredns        the manifest that kubeadm would apply
#   now/deployments/coredns    the object as it is in the cluster
#   later/deployments/coredns  the object as it would be afterwards: the response to a PUT of that manifest with dryRun=All,
#                              which includes the API server's defaults
#   codes                      `HTTP_STATUS OUTPUT_FILE` for each request of the latest batch
#
# The caller sets `server` to the URL of the API server, and calls load_configuration, which sets `configuration` to kubeadm's
# ClusterConfiguration. Included libraries set `apps`, the API path of kube-system's workloads, and `patches`, kubeadm's patch directory.

include saved-objects render-manifests common kubeconfig node-binaries probe-cache

# Print each setting of the object on stdin: its keys and then its JSON value, separated by tabs. The input is JSON as the API server
# prints it with ?pretty=true: one value per line, indented by two spaces for each level. An entry of a list is one setting with the key
# `[]`, except that containers are split further under a key like `[coredns]`. With spaces for the tabs:
#   spec replicas 2
#   spec template spec tolerations [] {"key": "CriticalAddonsOnly","operator": "Exists"}
#   spec template spec containers [coredns] imagePullPolicy "IfNotPresent"
# The variables of the awk program are:
#   depth, text   the nesting level of the current line, and the line without its indentation
#   path[N]       the key at level N above the current line
#   entry, all    while an object in a list is being joined into one line: its level, and its text so far
#   skip          while status or managedFields is being skipped: its level
#   named         between the opening brace of a container and its first field, which is its name: the level of that brace
# `entry`, `skip` and `named` are 0 at other times.
flatten_object() {
    awk '
        # Print a setting with the current keys.
        function found(value,    i, line) {
            for (i = 1; i <= depth; i++) line = line path[i] "\t"
            print line value
        }
        {
            match($0, /^ */)
            depth = RLENGTH / 2
            text = substr($0, RLENGTH + 1)
        }
        # The closing brace of an object in a list.
        entry && depth == entry {
            sub(/,$/, "", text)
            path[depth] = "[]"
            found(all text)
            entry = 0
            next
        }
        entry { all = all text; next }
        skip && depth > skip { next }
        { skip = 0 }
        # A line `"key": value`. Record the key, and leave the value in `text`.
        match(text, /^"([^"\\]|\\.)*": /) {
            path[depth] = substr(text, 2, RLENGTH - 4)
            text = substr(text, RLENGTH + 1)
            if (path[depth] ~ /^(managedFields|status)$/ && depth < 3) skip = depth
            if (text == "{" || text == "[") next
        }
        # The start of a container. Its next line, `"name": "coredns",`, gives the key [coredns].
        text == "{" && depth && path[depth - 1] ~ /^(initC|c)ontainers$/ { named = depth; next }
        named && depth == named + 1 {
            path[named] = "[" substr(text, 2, length(text) - 2 - (text ~ /,$/)) "]"
            named = 0
        }
        # The start of any other object in a list, or of the whole document.
        text == "{" { if (depth) { entry = depth; all = text }; next }
        /^ *[]}],?$/ { next }
        {
            sub(/,$/, "", text)
            # What remains is a scalar, {} or []. Without a key on its line, it is an entry of a list.
            if ($0 !~ /^ *"([^"\\]|\\.)*": /) path[depth] = "[]"
            found(text)
        }
    '
}

# Read settings as flatten_object prints them, and print the object as JSON. If a setting has two values, the last one counts. The awk
# program builds a tree, in which a node `at` is identified by its keys joined with tabs, and the root by "". A node has either
# children[at] keys, named child[at, N]; or the entries of a list, entries[at], joined with commas; or a scalar, value[at].
unflatten_object() {
    awk -F '\t' '
        {
            at = ""
            for (i = 1; i < NF && $i != "[]"; i++) {
                below = at "\t" $i
                if (!(below in known)) { known[below] = 1; child[at, ++children[at]] = $i }
                at = below
            }
            if ($i != "[]") value[at] = $NF; else if (entries[at] == "") entries[at] = $NF; else entries[at] = entries[at] "," $NF
        }
        # Return the JSON of a node. Children with keys such as [coredns] are containers, and form a list.
        function json(at,    i, name, text) {
            if (entries[at] != "") return "[" entries[at] "]"
            if (!children[at]) return value[at]
            for (i = 1; i <= children[at]; i++) {
                name = child[at, i]
                text = text (i > 1 ? "," : "") (name ~ /^\[/ ? "" : "\"" name "\":") json(at "\t" name)
            }
            return name ~ /^\[/ ? "[" text "]" : "{" text "}"
        }
        END { print json("") }
    '
}

# object_url OBJECT: print the URL of an object such as deployments/coredns at `server`.
object_url() {
    case $1 in
        deployments/* | daemonsets/*) echo "$server$apps/$1?pretty=true" ;;
        services/* | configmaps/* | serviceaccounts/*) echo "$server/api/v1/namespaces/kube-system/$1?pretty=true" ;;
        clusterrole*) echo "$server/apis/rbac.authorization.k8s.io/v1/$1?pretty=true" ;;
        *) echo "$server/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/$1?pretty=true" ;;
    esac
}

# Print the manifests of CoreDNS and kube-proxy that the installed kubeadm would apply, as YAML documents. kubeadm before v1.32 refuses
# --print-manifest with --config. Its dry run prints each manifest after a line `[dryrun] Attached object:`, indented by a tab.
add_on_manifests() {
    local output
    if output=$(kubeadm_dry_run kubeadm "$patches" addon coredns --print-manifest 2>/dev/null); then
        printf '%s\n' "$output"
        kubeadm_dry_run kubeadm "$patches" addon kube-proxy --print-manifest
    else
        output=$(kubeadm_dry_run kubeadm "$patches" addon all --dry-run) || return 1
        if ! printf '%s\n' "$output" | sed -n 's/^\[dryrun\] Attached object.*/---/p; s/^	//p' | grep ''; then
            echo "kubeadm does not print the manifests of its add-ons" >&2
            return 1
        fi
    fi
}

# Write each YAML document on stdin to a file such as deployments-coredns in the current directory, and print its OBJECT,
# deployments/coredns. Lines that start with [ are kubeadm's log messages, and are dropped.
split_manifests() {
    awk '
        function end_object() {
            if (kind) { print kind "/" name; printf "%s", text >(kind "-" name) }
            kind = name = text = ""
        }
        /^\[/ { next }
        /^---/ { end_object(); sub(/^---/, "") }
        /^kind: / { kind = tolower($2) "s" }
        /^  name: / && !name { name = $2 }
        { text = text $0 "\n" }
        END { end_object() }
    '
}

# Matches the settings that are not compared: fields that kubeadm preserves, those that the API server, controllers and kubectl manage,
# and empty maps and lists. The white space in the pattern consists of tabs.
ignored_fields='^metadata	(uid|resourceVersion|generation|creationTimestamp)	'
ignored_fields=$ignored_fields'|	annotations	(deprecated\.daemonset\.|(deployment|kubeadm|kubectl)\.kubernetes\.io/)'
ignored_fields=$ignored_fields'|^spec	replicas	|^data	(Corefile|Corefile-backup|config\.conf)	|	([{]}|[[]])$'

# settings_from_environment OBJECT: print the settings that kubeadm would write although its printed manifest lacks them. These are the
# proxy variables of its environment, such as HTTPS_PROXY, which it adds to kube-proxy.
settings_from_environment() {
    [ "$1" != daemonsets/kube-proxy ] ||
        cached proxy-variables proxy_variables |
        sed 's/\([^=]*\)=\(.*\)/spec	template	spec	containers	[kube-proxy]	env	[]	{"name": "\1","value": "\2"}/'
}

# request_object OBJECT [CURL_ARGUMENT…]: send a request for the object with admin.conf; a GET by default. Sets `code` to the HTTP status
# and `answer` to the body, and returns 1 unless the request has succeeded.
request_object() {
    local url
    url=$(object_url "$1")
    shift
    request_as_admin "$url" "$@"
}

# request_objects CURL_ARGUMENT…: send several requests over one connection, each with an --output file. Their HTTP codes are
# written to the file `codes`. Exits if a response is missing or incomplete.
request_objects() {
    curl_as /etc/kubernetes/admin.conf --user-agent upgrade-cp \
        --connect-timeout "$((3 * SLOWNESS))" --max-time "$((20 * SLOWNESS))" --http1.1 --create-dirs \
        --fail-early --write-out '%{http_code} %{filename_effective}\n' "$@" >codes || die "$(grep -m 1 '^curl' codes)"
}

# was_found FILE: look up the request with this output file in `codes`. Returns 0 for HTTP 200 and 1 for 404, and exits otherwise.
was_found() {
    local line
    while read -r line; do
        case $line in "200 $1") return 0 ;; "404 $1") return 1 ;; esac
    done <codes
    die "${1#*/}: $({ cat "$1" 2>/dev/null || grep -m 1 -v '^[0-9]' codes; } | one_line 300)"
}

# compare_object OBJECT: print the differences between the files now/OBJECT and later/OBJECT, if there are any:
#   lost NAME SETTING    a setting that kubeadm would remove or overwrite: it is only in now/
#   back NAME SETTING    a setting that kubeadm would write: it is only in later/
#   managed OBJECT TEXT  the managedFields of the object, which tell who has made the edits
# A changed value has both a `lost` and a `back` line. NAME is the setting's name in plans, such as
# deployments/coredns/spec.template.spec.nodeSelector.pool.
compare_object() {
    local added
    added=$(settings_from_environment "$1")
    if [ -z "$added" ] && cmp -s "now/$1" "later/$1"; then
        return 0
    fi
    flatten_object <"now/$1" | grep -Ev "$ignored_fields" >now.settings || die "cannot write to $scratch"
    { flatten_object <"later/$1" && print_lines "$added"; } | grep -Ev "$ignored_fields" >later.settings ||
        die "cannot write to $scratch"
    if cmp -s now.settings later.settings; then
        return 0
    fi
    {
        grep -Fxv -f later.settings now.settings | sed 's/^/lost\t/'
        grep -Fxv -f now.settings later.settings | sed 's/^/back\t/'
    } | awk -F '\t' -v object="$1" '{
        name = ""
        for (i = 2; i < NF; i++) if ($i != "[]") name = name "." $i
        gsub(/[][]/, "", name)
        print $1, object "/" substr(name, 2), substr($0, 6)
    }' | grep . || return 0
    # The brace is left open on purpose. The extracted text may end with a comma, so the reader (facts/hosts/kubeadm_objects.py) removes
    # that and then adds the closing brace.
    printf '%s\n' "managed $1 {$(sed -n '/^    "managedFields": /,/^    ],\{0,1\}$/s/^ *//p' "now/$1" | tr -d '\n')"
}

# taken_address FILE: FILE is the manifest of an object that is absent from the cluster. If it is a Service whose clusterIP another
# Service has, print a space and that address.
taken_address() {
    local ip answer code
    ip=$(sed -n 's/^  clusterIP: *//p' "$1" | tr -d '"')
    [ -n "$ip" ] && request_as_admin "$server/api/v1/services" || return 0
    case $answer in *"\"$ip\""*) printf ' %s' "$ip" ;; esac
}

# Compare each object of the add-ons with what the installed kubeadm writes from `configuration`, by a dry run of the API server.
# Print the lines of `compare_object`, and `absent OBJECT [TAKEN_ADDRESS]` for an object that kubeadm would create. A first line
# `other-version` means that kubeadm's version differs from the cluster's, so some differences are its own changes. Call it in a subshell.
compare_objects() {
    local installed texts objects object present=''
    installed=$(kubeadm_version) || exit 1
    [ "$installed" = "$(configuration_value kubernetesVersion)" ] || echo "other-version $installed"
    make_scratch objects
    texts=$(add_on_manifests) && cd "$scratch" && objects=$(printf '%s\n' "$texts" | split_manifests) || exit 1
    # First fetch all objects into now/. The positional parameters collect the arguments for curl.
    for object in $objects; do set -- "$@" --output "now/$object" "$(object_url "$object")"; done
    request_objects "$@"
    set --
    for object in $objects; do
        if was_found "now/$object"; then
            present="$present $object"
            set -- "$@" --upload-file "${object%/*}-${object#*/}" --output "later/$object" "$(object_url "$object")&dryRun=All"
        else
            echo "absent $object$(taken_address "${object%/*}-${object#*/}")"
        fi
    done
    # Then send the manifests of those that exist as a dry run, and save the responses in later/.
    [ -z "$present" ] || request_objects --header 'Content-Type: application/yaml' --header Expect: "$@"
    for object in $present; do
        was_found "later/$object" || die "$object was deleted during the comparison"
        compare_object "$object"
    done
}
