# The objects that kubeadm writes anew in every upgrade, split into their settings.

include programs saved-objects

# settings: print each setting of the object on stdin, from JSON with one key in each line: the keys that lead to it, then its
# value as JSON, with tabs between them. An entry of a list is one setting, `[]`, except for containers, `[coredns]`.
settings() {
    awk '
        function found(value,    i, line) {
            for (i = 1; i <= depth; i++) line = line path[i] "\t"
            print line value
        }
        {
            match($0, /^ */)
            depth = RLENGTH / 2
            text = substr($0, RLENGTH + 1)
        }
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
        match(text, /^"([^"\\]|\\.)*": /) {
            path[depth] = substr(text, 2, RLENGTH - 4)
            text = substr(text, RLENGTH + 1)
            if (path[depth] ~ /^(managedFields|status)$/ && depth < 3) skip = depth
            if (text == "{" || text == "[") next
        }
        text == "{" && depth && path[depth - 1] ~ /^(initC|c)ontainers$/ { named = depth; next }
        named && depth == named + 1 {
            path[named] = "[" substr(text, 2, length(text) - 2 - (text ~ /,$/)) "]"
            named = 0
        }
        text == "{" { if (depth) { entry = depth; all = text }; next }
        /^ *[]}],?$/ { next }
        {
            sub(/,$/, "", text)
            if ($0 !~ /^ *"([^"\\]|\\.)*": /) path[depth] = "[]"
            found(text)
        }
    '
}

# object_of: the reverse of `settings`. Of two values for one setting the last counts.
object_of() {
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

# object_path OBJECT: print where the API server has deployments/coredns.
object_path() {
    case $1 in
        deployments/* | daemonsets/*) echo "/apis/apps/v1/namespaces/kube-system/$1" ;;
        services/* | configmaps/* | serviceaccounts/*) echo "/api/v1/namespaces/kube-system/$1" ;;
        clusterrole*) echo "/apis/rbac.authorization.k8s.io/v1/$1" ;;
        *) echo "/apis/rbac.authorization.k8s.io/v1/namespaces/kube-system/$1" ;;
    esac
}

# Print `OBJECT TEXT` for each object of the add-ons that kubeadm writes from `configuration`; the text is YAML, with \001 for its
# line ends.
written_objects() {
    local texts add_on text
    texts=
    for add_on in coredns kube-proxy; do
        # shellcheck disable=SC2154 # who sources this sets it
        text=$({ init_configuration && printf '%s\n' "$configuration"; } |
            env -i "PATH=$PATH" timeout -k 1 12 kubeadm init phase addon "$add_on" --print-manifest --config /dev/stdin) || return 1
        texts="$texts$text
"
    done
    printf '%s\n' "$texts" | awk '
        function end_object() {
            if (kind) print kind "/" name " " text
            kind = name = text = ""
        }
        /^---/ { end_object(); sub(/^---/, "") }
        /^kind: / { kind = tolower($2) "s" }
        /^  name: / && !name { name = $2 }
        { text = text $0 "\001" }
        END { end_object() }
    '
}

# What kubeadm leaves alone, and what the API server, controllers and kubectl write for themselves.
no_setting='^metadata	(uid|resourceVersion|generation|creationTimestamp)	|	annotations	(deprecated\.daemonset\.|(deployment|kubeadm|kubectl)\.kubernetes\.io/)|^spec	replicas	|^data	(Corefile|Corefile-backup|config\.conf)	|	([{]}|[[]])$'

# kubeadm gives kube-proxy the proxies of its environment.
settings_from_environment() {
    [ "$1" != daemonsets/kube-proxy ] ||
        proxies | sed 's/\([^=]*\)=\(.*\)/spec	template	spec	containers	[kube-proxy]	env	[]	{"name": "\1","value": "\2"}/'
}

# request OBJECT ARGUMENT…: set `answer`, as JSON with one key in each line, and its HTTP `code`.
request() {
    local path
    path=$(object_path "$1")
    shift
    answer=$(as_administrator "$server$path?pretty=true" "$@")
    code=$(printf '%s\n' "$answer" | tail -n 1)
    answer=$(printf '%s\n' "$answer" | sed '$d')
}

# request_all NAME ARGUMENT…: send several requests over one connection, and write the answers to $compared/NAME-1, $compared/NAME-2, …,
# their HTTP codes to $compared/NAME-1-code, …
request_all() {
    local name="$1"
    shift
    as_administrator --http1.1 --write-out '\n%{http_code}\n' "$@" | awk -v name="$compared/$name-" '
        BEGIN { number = 1 }
        /^[0-9][0-9][0-9]$/ { print >(name number "-code"); number++; next }
        { print >(name number) }
    '
}

# answered OBJECT NAME: is this answer a good one? Else return 1, after saying what came unless there is no such object.
answered() {
    code=
    read -r code 2>/dev/null <"$compared/$2-code"
    [ "$code" != 200 ] || return 0
    [ "$code" = 404 ] || echo "$1: $(tr '\n' ' ' 2>/dev/null <"$compared/$2" | cut -c 1-300 | grep . || echo "no answer")" >&2
    return 1
}

# compare OBJECT NOW LATER: print `lost NAME SETTING` for each setting that is only in the file NOW, `back NAME SETTING` for each
# that is only in LATER, and who has set what; nothing where there is no difference. NAME is what plans say:
# deployments/coredns/spec.template.spec.nodeSelector.pool.
compare() {
    local differences
    differences=$({ settings <"$3" && settings_from_environment "$1" && echo / && settings <"$2"; } |
        grep -Ev "$no_setting" | awk -F '\t' -v object="$1" '
            function told(word, setting,    i, count, keys, name) {
                count = split(setting, keys, "\t")
                for (i = 1; i < count; i++) if (keys[i] != "[]") name = name "." keys[i]
                gsub(/[][]/, "", name)
                print word " " object "/" substr(name, 2) " " setting
            }
            $0 == "/" { now = 1; next }
            !now { later[++count] = $0; there[$0] = 1; next }
            { here[$0] = 1 }
            !($0 in there) { told("lost", $0) }
            END { for (i = 1; i <= count; i++) if (!(later[i] in here)) told("back", later[i]) }
        ')
    [ -z "$differences" ] || printf '%s\n' "$differences" "managed $1 {$(
        sed -n '/^    "managedFields": /,/^    ],\{0,1\}$/s/^ *//p' "$2" | tr -d '\n')"
}

# Compare every object of the add-ons with what the kubeadm that is installed here writes from `configuration`: what it would take
# away or replace is `lost`, what it would write instead comes `back`. The API server says what would become of each object, and
# stores nothing. A kubeadm of another version than the cluster's would also write what that version has changed. Call it in a
# subshell, which it ends.
compare_all() {
    local installed object number text now
    installed=$(timeout 10 kubeadm version -o short </dev/null) || exit 1
    if ! printf '%s\n' "$configuration" | grep -Eq "^kubernetesVersion: *[\"']?${installed}[\"']?\$"; then
        echo "kubeadm $installed is of another version than the cluster" >&2
        exit 1
    fi
    # shellcheck disable=SC2034 # init_configuration reads it
    api=$(configuration_version kubeadm)
    # shellcheck disable=SC2034 # proxies reads it
    environment=$(timeout 3 systemctl show-environment 2>/dev/null </dev/null)
    compared=$(mktemp -d /run/upgrade-cp-objects.XXXXXX) || exit 1
    trap 'rm -rf "$compared"' EXIT
    trap 'exit 143' HUP INT TERM
    written_objects >"$compared/written" || exit 1
    while read -r object _; do
        set -- "$@" "$server$(object_path "$object")?pretty=true"
    done <"$compared/written"
    request_all now "$@"
    set --
    number=0
    while read -r object text; do
        number=$((number + 1))
        if answered "$object" "now-$number"; then
            echo "$object now-$number" >>"$compared/there"
            printf '%s' "$text" | tr '\001' '\n' >"$compared/new-$number"
            set -- "$@" --upload-file "$compared/new-$number" "$server$(object_path "$object")?pretty=true&dryRun=All"
        elif [ "$code" != 404 ]; then
            exit 1
        fi
    done <"$compared/written"
    [ "$#" -gt 0 ] || exit 0
    request_all later --header 'Content-Type: application/yaml' --header Expect: "$@"
    number=0
    while read -r object now; do
        number=$((number + 1))
        answered "$object" "later-$number" || exit 1
        compare "$object" "$compared/$now" "$compared/later-$number"
    done <"$compared/there"
}
