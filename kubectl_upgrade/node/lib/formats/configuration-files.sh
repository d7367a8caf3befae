# The files that a control plane component reads as configuration: those that its flags and environment name, in any hostPath volume,
# and those that such a file names in turn. What it writes, such as logs and etcd's data, is not configuration. Nor are sockets.

include static-pod yaml

# Flags, variables and keys of etcd's --config-file that name what a component writes, in lower case.
_output_setting='(^|[-_])log[-_](path|file|dir|outputs?)$|(data|wal)[-_]dir$|write-config-to$'

# Read the output of static_pod, and print `SETTING PATH` for each path that a flag or variable names, as the container sees it.
paths_in_pod() {
    awk -v output="$_output_setting" '
        function emit(path) { if (path != "" && !seen[path]++) print setting, path }
        sub(/^env-value /, "") { setting = $0; sub(/=.*/, "", setting); sub(/^[^=]*=/, ""); $0 = "word " $0 }
        !sub(/^word /, "") { next }
        /^-/ { setting = $0; sub(/=.*/, "", setting); if (!sub(/^[^=]*=/, "")) next }
        tolower(setting) ~ output { next }
        setting ~ /^--.*(file|config|certificate|authority|key)$/ && setting !~ /(runtime[-_]config|sni-cert-key)$/ { emit($0); next }
        # A list, such as CERTIFICATE,KEY:DOMAINS, or the script of `sh -c`.
        {
            count = split($0, parts, /[ ;"\047]+/)
            for (i = 1; i <= count; i++) {
                name = parts[i]
                if (sub(/=.*/, "", name) && tolower(name) ~ output) continue
                for (j = split(parts[i], paths, /[,:=]/); j; j--) if (paths[j] ~ /^\/[^\/]/) emit(paths[j])
            }
        }
    '
}

# Read the output of static_pod, and print the node's path of each configuration file, whether or not it exists.
configuration_files() {
    local pod paths seen='' inside path
    pod=$(cat)
    # Only the kubelet can expand $(VARIABLE).
    paths=$(printf '%s\n' "$pod" | paths_in_pod | sed '/[$](/d; s/^[^ ]* /file /')
    # Each round finds the files that those of the previous one name. The limit ends a cycle.
    for _ in 1 2 3 4; do
        [ -n "$paths" ] || break
        paths=$(_on_node "$paths" "$pod")
        seen=$(printf '%s\n' "$seen" "$paths")
        paths=$(printf '%s\n' "$paths" | while IFS='	' read -r inside path; do _paths_in_file "$path" "$inside"; done)
    done
    printf '%s\n' "$seen" | cut -s -f 2 | sort -u
}

# _on_node PATHS POD: for each line `file PATH` or `directory PATH`, print the path in the container, a tab, and that on the node.
_on_node() {
    local kind inside path entry
    printf '%s\n' "$1" | while read -r kind inside; do
        path=$(printf '%s\n' "$2" | host_path_in_pod "$inside")
        if [ -z "$path" ]; then
            continue
        elif [ -f "$path" ] || [ ! -e "$path" ]; then
            printf '%s\t%s\n' "$inside" "$path"
        elif [ "$kind" = directory ] && [ -d "$path" ]; then
            printf '%s\t%s\n' "$inside" "$path"
            for entry in "$path"/*; do
                [ ! -f "$entry" ] || printf '%s\t%s\n' "$inside/${entry##*/}" "$entry"
            done
        fi
    done
}

# _paths_in_file FILE PATH_IN_CONTAINER: print `file PATH` or `directory PATH` for each path in a YAML or JSON file. Kubeconfigs and
# admission configurations may have paths that are relative to their own directory.
_paths_in_file() {
    local first=''
    [ -f "$1" ] || return 0
    read -r first <"$1"
    # A large file is a list of tokens or certificates, and would take long to parse.
    case $first in -----BEGIN*) return 0 ;; esac
    [ "$(stat -L -c %s "$1")" -le 262144 ] || return 0
    parse_yaml "$1" '
        function walk(id, key,    i, path) {
            for (i = 1; i <= size[id]; i++) walk(items[id, i], keys[id, i] ? tolower(value[keys[id, i]]) : key)
            if (size[id] || (path = get(id)) == "" || path ~ /[\t\n]/ || key ~ output) return
            if (path ~ /^\//) print (key ~ /dir$/ ? "directory" : "file"), path
            else if (key ~ /(file|path|kubeconfig|certificate|-authority|client-key)$/) print "file", directory "/" path
        }
        END { walk(parse(), "") }
    ' -v output="$_output_setting" -v directory="${2%/*}"
}

# Read paths, and print `HASH PATH` for each. The hash of a directory is that of its list of files.
hash_files() {
    local path hash
    while IFS= read -r path; do
        if [ -d "$path" ]; then hash=$(printf '%s\n' "$path"/* | sha256sum); else hash=$(sha256sum 2>/dev/null <"$path"); fi
        hash=${hash%% *}
        printf '%s %s\n' "${hash:-missing}" "$path"
    done
}
