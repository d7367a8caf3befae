# Read and edit static pod manifests, in YAML or JSON. COMPONENT, such as kube-apiserver, names both the manifest and the container in it.
# FILE defaults to the component's manifest on this node. If a file or a value is missing, nothing is printed.

include common probe-cache yaml

manifests=/etc/kubernetes/manifests

# static_pod FILE CONTAINER: print one line for each part of the pod and of that container:
#   image IMAGE
#   word TEXT                an element of command or args
#   env NAME
#   env-value NAME=VALUE     follows a variable that has a value of one line
#   user UID                 runAsUser of the container, or else of the pod
#   grace SECONDS            terminationGracePeriodSeconds
#   annotation NAME TEXT
#   mount NAME MODE PATH     MODE is ro or rw
#   subpath PATH             follows a mount that has a subPath
#   volume NAME TYPE PATH    a hostPath; TYPE is - if it has none
#   unreadable REASON        a syntax error, or a value of several lines, which is left out
# With an empty CONTAINER, print only the images of all containers.
static_pod() {
    _print_pod "$1" "$2" -v on_error='unreadable line '
}

# manifest_value COMPONENT KEY [FILE]: print the rest of each line of static_pod that starts with KEY, a regular expression. For example,
# `manifest_value etcd word` prints etcd's command line, one argument per line.
manifest_value() {
    _print_pod "${3:-$manifests/$1.yaml}" "$1" -v prefix="$2 " || true
}

# manifest_image COMPONENT [FILE]: print the image of the component.
manifest_image() {
    manifest_value "$1" image "${2-}"
}

# manifest_tag COMPONENT [FILE]: print the tag of that image, such as v1.35.4; nothing if it is named only by its digest.
manifest_tag() {
    manifest_image "$@" | sed -n 's/@.*//; s,.*:\([^/]*\)$,\1,p'
}

# manifest_flag COMPONENT NAME [FILE]: print the value of the component's flag --NAME.
manifest_flag() {
    manifest_value "$1" word "${3-}" | flag_value "$2"
}

# manifest_environment COMPONENT: print NAME=VALUE for each variable that a shell can export. The values may be secret.
manifest_environment() {
    manifest_value "$1" env-value | grep -E '^[A-Za-z_][A-Za-z0-9_]*='
}

# Print certificatesDir of kubeadm's ClusterConfiguration, which kubeadm mounts into the API server as k8s-certs.
certificates_directory() {
    cached certificates-directory _certificates_directory
}

_certificates_directory() {
    manifest_value kube-apiserver 'mount k8s-certs r[ow]' | grep -m 1 . || echo /etc/kubernetes/pki
}

# host_path COMPONENT PATH: print where the node stores a path of the container; nothing if it is not in a hostPath volume.
host_path() {
    static_pod "$manifests/$1.yaml" "$1" | host_path_in_pod "$2"
}

# host_path_in_pod PATH: the same, for the output of static_pod on stdin.
# The mount with the longest mountPath that contains PATH applies. In the awk program, `value` is the path at the end of the current line.
# `longest`, `name`, `line` and `below` are the path length, volume name, line number and subPath of the best mount so far. The volumes
# come after all mounts.
host_path_in_pod() {
    awk -v path="$1" '
        # Normalize a path to the form /a/b/, so that a prefix matches only whole directory names.
        function clean(p) { p = "/" p "/"; gsub(/\/(\.?\/)+/, "/", p); return p }
        { value = $0; sub($1 == "subpath" ? "^[^ ]+ " : "^[^ ]+ [^ ]+ [^ ]+ ", "", value); value = clean(value) }
        $1 == "mount" && index(clean(path), value) == 1 && length(value) > longest {
            longest = length(value); name = $2; line = NR; below = ""
        }
        $1 == "subpath" && NR == line + 1 { below = value }
        $1 == "volume" && $2 == name { found = clean(value below substr(clean(path), longest)); print substr(found, 1, length(found) - 1) }'
}

# flag_value NAME: read one argument per line, and print the value of `--NAME=VALUE` or `--NAME VALUE`. If the flag is repeated, the last
# one counts.
flag_value() {
    awk -v flag="^--$1" '
        $0 ~ (flag "$") && (getline) > 0 { last = $0 "\n" }
        sub(flag "=", "") { last = $0 "\n" }
        END { printf "%s", last }
    '
}

# set_manifest_tag COMPONENT TAG FILE: set the tag of the component's image in FILE, and change no other byte. This also drops a digest,
# which would override the tag. Pass a copy: the write is not atomic.
set_manifest_tag() {
    local repository text
    repository=$(manifest_image "$1" "$3" | sed 's/@.*//; s,:[^/]*$,,')
    # The final dot protects trailing newlines from the command substitution.
    text=$(parse_yaml "$3" 'END {
        containers = find(parse(), "spec/containers")
        for (n = 1; get(items[containers, n], "name") != wanted; n++) if (n >= size[containers]) exit 1
        change(find(items[containers, n], "image"), image)
        print_changed()
    }' -v wanted="$1" -v image="$repository:$2" && echo .) && printf '%s' "${text%.}" >"$3"
}

# _print_pod FILE CONTAINER AWK_OPTION…: print the lines that static_pod describes. With `-v prefix=PATTERN`, print only those that start
# with the pattern, and remove it from them. See parse_yaml (yaml.sh) for get, find, items and the other names.
_print_pod() {
    local file="$1" container="$2"
    shift 2
    parse_yaml "$file" '
        function emit(line) { if (prefix == "" || sub("^" prefix, "", line)) print line }
        # Print a line with the label (what) and the value (s), unless that value is empty.
        function show(what, s) { if (s != "") emit(index(what s, "\n") ? "unreadable a value of several lines" : what " " s) }
        # Store the IDs of the items of the list at this path in the array named found, and return their number.
        function each(id, path, found,    i) {
            id = find(id, path)
            for (i = 1; i <= size[id]; i++) found[i] = items[id, i]
            return i - 1
        }
        function show_container(container,    found, count, i, user, id, name) {
            show("image", get(container, "image"))
            count = each(container, "command", found)
            for (i = 1; i <= count; i++) show("word", get(found[i]))
            count = each(container, "args", found)
            for (i = 1; i <= count; i++) show("word", get(found[i]))
            count = each(container, "env", found)
            for (i = 1; i <= count; i++) {
                show("env", get(found[i], "name"))
                if (get(found[i], "value") ~ /^[^\n]+$/) show("env-value", get(found[i], "name") "=" get(found[i], "value"))
            }
            user = get(container, "securityContext/runAsUser")
            show("user", user == "" ? get(pod, "spec/securityContext/runAsUser") : user)
            show("grace", get(pod, "spec/terminationGracePeriodSeconds"))
            id = find(pod, "metadata/annotations")
            for (i = 1; i <= size[id]; i++)
                if (member(id, name = value[keys[id, i]]) == items[id, i] && get(items[id, i]) !~ /\n/)
                    show("annotation " name, get(items[id, i]))
            count = each(container, "volumeMounts", found)
            for (i = 1; i <= count; i++) {
                show("mount " get(found[i], "name") (json(find(found[i], "readOnly")) == "true" ? " ro" : " rw"),
                    get(found[i], "mountPath"))
                show("subpath", get(found[i], "subPath"))
            }
            count = each(pod, "spec/volumes", found)
            for (i = 1; i <= count; i++) {
                name = get(found[i], "hostPath/type")
                show("volume " get(found[i], "name") " " (name == "" ? "-" : name), get(found[i], "hostPath/path"))
            }
        }
        END {
            total = each(pod = parse(), "spec/containers", containers)
            for (n = 1; n <= total; n++) {
                if (wanted == "") show("image", get(containers[n], "image"))
                else if (get(containers[n], "name") == wanted) show_container(containers[n])
            }
        }
    ' -v wanted="$container" "$@"
}
