# Find the files that a control plane component reads as configuration. These are the files in a hostPath volume that its flags and
# environment name, and those that such a file names in turn. What it writes, such as logs and etcd's data, is not configuration. Nor are
# sockets.
#
# The pod is described by the output of static_pod (static-pod.sh). These of its lines matter here:
#   word --audit-policy-file=/etc/audit/policy.yaml     an element of command or args
#   env-value SSL_CERT_FILE=/etc/ssl/ca.pem             an environment variable
#   mount audit ro /etc/audit                           a volumeMount
#   volume audit Directory /srv/audit                   a hostPath volume
# A file has two paths. The policy above is /etc/audit/policy.yaml in the container, and /srv/audit/policy.yaml on the node.

include static-pod yaml

# Matches the lower-case name of a flag, variable or YAML key whose value is a path that the component writes to, such as
# --audit-log-path, etcd_data_dir or log-outputs.
_output_setting='(^|[-_])log[-_](path|file|dir|outputs?)$|(data|wal)[-_]dir$|write-config-to$'

# Read the output of static_pod, and print `SETTING PATH` for each path that a flag or variable names, as the container sees it:
#   --audit-policy-file /etc/audit/policy.yaml
# In the awk program, `setting` is the name of the latest flag or variable. It carries over to the next line, because the value of a flag
# may be a separate word. The first three rules reduce the line to that value, and the others find the paths in it.
paths_in_pod() {
    awk -v output="$_output_setting" '
        # Print each path only once.
        function emit(path) { if (path != "" && !seen[path]++) print setting, path }
        # A variable: take its name, and treat its value like a word of the command.
        sub(/^env-value /, "") { setting = $0; sub(/=.*/, "", setting); sub(/^[^=]*=/, ""); $0 = "word " $0 }
        !sub(/^word /, "") { next }
        # A flag: take its name. Without =, its value is on the next line.
        /^-/ { setting = $0; sub(/=.*/, "", setting); if (!sub(/^[^=]*=/, "")) next }
        tolower(setting) ~ output { next }
        # The whole value of a flag such as --client-ca-file is one path, which may be relative or contain spaces. The two exceptions have
        # such a name, but take a list.
        setting ~ /^--.*(file|config|certificate|authority|key)$/ && setting !~ /(runtime[-_]config|sni-cert-key)$/ { emit($0); next }
        # A list, such as CERTIFICATE,KEY:DOMAINS, or the script of `sh -c`.
        {
            # Any other value may contain absolute paths: it can be a list, such as CERTIFICATE,KEY:DOMAINS, or the script of `sh -c`.
            # Split it into words, skip those such as --log-file=PATH that name an output, and split the others at , : and =.
            count = split($0, parts, /[ ;"\047]+/)
            for (i = 1; i <= count; i++) {
                name = parts[i]
                if (sub(/=.*/, "", name) && tolower(name) ~ output) continue
                for (j = split(parts[i], paths, /[,:=]/); j; j--) if (paths[j] ~ /^\/[^\/]/) emit(paths[j])
            }
        }
    '
}

# Read the output of static_pod, and print the path on the node of each configuration file, whether or not it exists. `paths` holds the
# paths that remain to be examined, and `seen` collects the output of _on_node.
configuration_files() {
    local pod paths seen='' inside path
    pod=$(cat)
    # Turn `SETTING PATH` into `file PATH`. Drop paths that contain $(VARIABLE), which only the kubelet can expand.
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

# _on_node PATHS POD: translate paths in the container to paths on the node. PATHS has lines `file PATH` or `directory PATH`, and POD is
# the output of static_pod. Prints CONTAINER_PATH<tab>NODE_PATH for each file, even a missing one, and for each `directory` and the files
# directly in it. Skips paths outside hostPath volumes, sockets, and a `file` that turns out to be a directory.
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

# _paths_in_file FILE PATH_IN_CONTAINER: print `file PATH` or `directory PATH` for each path in a YAML or JSON file, as the container sees
# it. FILE is the file's path on the node. Kubeconfigs and admission configurations may have paths that are relative to their own
# directory, which PATH_IN_CONTAINER gives.
_paths_in_file() {
    local first=''
    [ -f "$1" ] || return 0
    read -r first <"$1"
    # Skip PEM files, and files over 256 KiB: those are lists of tokens or certificates, and would take long to parse.
    case $first in -----BEGIN*) return 0 ;; esac
    [ "$(stat -L -c %s "$1")" -le 262144 ] || return 0
    parse_yaml "$1" '
        # Visit every scalar below the node id (see parse_yaml). key is the nearest key above it, in lower case. A value counts as a
        # path if it starts with a slash, or if its key has a name such as kubeConfigFile.
        function walk(id, key,    i, path) {
            for (i = 1; i <= size[id]; i++) walk(items[id, i], keys[id, i] ? tolower(value[keys[id, i]]) : key)
            if (size[id] || (path = get(id)) == "" || path ~ /[\t\n]/ || key ~ output) return
            if (path ~ /^\//) print (key ~ /dir$/ ? "directory" : "file"), path
            else if (key ~ /(file|path|kubeconfig|certificate|-authority|client-key)$/) print "file", directory "/" path
        }
        END { walk(parse(), "") }
    ' -v output="$_output_setting" -v directory="${2%/*}"
}

# Read one path per line, and print `HASH PATH` for each. HASH is the SHA-256 of a file's content or of a directory's list of files, or
# the word `missing` if the file cannot be read.
hash_files() {
    local path hash
    while IFS= read -r path; do
        if [ -d "$path" ]; then hash=$(printf '%s\n' "$path"/* | sha256sum); else hash=$(sha256sum 2>/dev/null <"$path"); fi
        hash=${hash%% *}
        printf '%s %s\n' "${hash:-missing}" "$path"
    done
}
