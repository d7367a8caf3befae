# The reader and the writer of static pod manifests, in YAML or JSON. A container is selected by its name.
# FILE defaults to the component's manifest on this node. If a file or a value is missing, nothing is printed.

include common probe-cache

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
    _parse_manifest "$1" "$2" ''
}

# manifest_value COMPONENT KEY [FILE]: print the values of the lines of static_pod that start with KEY.
manifest_value() {
    _parse_manifest "${3:-$manifests/$1.yaml}" "$1" '' "$2 " || true
}

# manifest_image COMPONENT [FILE]
manifest_image() {
    manifest_value "$1" image "${2-}"
}

# manifest_tag COMPONENT [FILE]: an image that is named only by its digest has no tag.
manifest_tag() {
    manifest_image "$@" | sed -n 's/@.*//; s,.*:\([^/]*\)$,\1,p'
}

# manifest_flag COMPONENT NAME [FILE]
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
    static_pod "$manifests/$1.yaml" "$1" | awk -v path="$2" '
        function clean(p) { p = "/" p "/"; gsub(/\/(\.?\/)+/, "/", p); return p }
        { value = $0; sub($1 == "subpath" ? "^[^ ]+ " : "^[^ ]+ [^ ]+ [^ ]+ ", "", value); value = clean(value) }
        $1 == "mount" && index(clean(path), value) == 1 && length(value) > longest { longest = length(value); name = $2; line = NR; below = "" }
        $1 == "subpath" && NR == line + 1 { below = value }
        $1 == "volume" && $2 == name { found = clean(value below substr(clean(path), longest)); print substr(found, 1, length(found) - 1) }'
}

# flag_value NAME: print the value of --NAME, given one argument per line. If the flag is repeated, the last one counts.
flag_value() {
    awk -v flag="^--$1" '
        $0 ~ (flag "$") && (getline) > 0 { last = $0 "\n" }
        sub(flag "=", "") { last = $0 "\n" }
        END { printf "%s", last }
    '
}

# set_manifest_image COMPONENT IMAGE FILE: change the image and no other byte. Pass a copy: the write is not atomic.
set_manifest_image() {
    local text
    text=$(_parse_manifest "$3" "$1" "$2" && echo .) && printf '%s' "${text%.}" >"$3"
}

# set_manifest_tag COMPONENT TAG FILE: also drops a digest, which would override the tag.
set_manifest_tag() {
    local repository
    repository=$(manifest_image "$1" "$3" | sed 's/@.*//; s,:[^/]*$,,')
    set_manifest_image "$1" "$repository:$2" "$3"
}

# _parse_manifest FILE CONTAINER NEW_IMAGE [PREFIX]: with PREFIX, print only the lines that start with that pattern, without it.
# Nodes have no YAML parser, so this one fills `found` with every value by its
# path, such as /spec/containers/1/name. `rest` is the text that is left to read, and `column` where that starts.
_parse_manifest() {
    [ -r "$1" ] || return 1
    LC_ALL=C awk -v wanted="$2" -v image="$3" -v prefix="${4-}" '
        function emit(line) { if (prefix == "" || sub("^" prefix, "", line)) print line }
        function take(count,    taken, i) {
            taken = substr(rest, 1, count); rest = substr(rest, count + 1)
            for (i = count; i > 0 && substr(taken, i, 1) != "\n"; i--) continue
            column = i ? count - i : column + count
            return taken
        }
        function refuse() {
            if (image == "") emit("unreadable line " split(substr(text, 1, length(text) - length(rest) + 1), lines, "\n"))
            exit 1
        }
        # Skip white space and comments, and return the next character.
        function peek() {
            while (match(rest, /^([ \t\r\n]+|#[^\n]*)/) || (!column && match(rest, /^(---|\.\.\.)[ \r\n]/))) take(RLENGTH)
            return substr(rest, 1, 1)
        }
        function at_item() { return rest ~ /^-[ \t\r\n]/ }
        function at_key() { return rest ~ /^("[^"\n]*"|\047[^\047\n]*\047|[^"\047#: \n]([^ :\n]|:+[^ :\r\n]| +[^ #:\n])*) *:[ \t\r\n]/ }
        function fold(s) {
            gsub(/[ \t\r]*\n[ \t\r]*/, "\n", s)
            if (s !~ /\n\n/) gsub(/\n/, " ", s)
            return s
        }
        function unescape(s,    result, code) {
            gsub(/\\\r?\n[ \t]*/, "", s)
            for (s = fold(s); match(s, /\\(u00[2-7].|.)/); s = substr(s, RSTART + RLENGTH)) {
                code = substr(s, RSTART + 1, RLENGTH - 1)
                if (RLENGTH > 2) code = sprintf("%c", 16 * substr(code, 4, 1) + index("123456789abcdef", tolower(substr(code, 5))))
                else if (code !~ /["\\\/ ]/) code = code == "t" ? "\t" : "\n"
                result = result substr(s, 1, RSTART - 1) code
            }
            return result s
        }
        # A scalar continues on the lines that are indented by at least `indent`.
        function continues(indent) { return match(rest, /^[ \t\r]*\n[ \r\n]*[^ \r\n]/) && match(substr(rest, 1, RLENGTH), / *[^ \r\n]$/) && RLENGTH > indent }
        function scalar(indent, flow,    s, head) {
            if (match(rest, /^"([^"\\]|\\.)*"/)) { s = take(RLENGTH); return unescape(substr(s, 2, length(s) - 2)) }
            if (match(rest, /^\047([^\047]|\047\047)*\047/)) {
                s = take(RLENGTH); s = substr(s, 2, length(s) - 2); gsub(/\047\047/, "\047", s)
                return fold(s)
            }
            if (rest ~ /^["\047]/) refuse()
            if (match(rest, /^[|>][^\n]*/)) {
                for (head = take(RLENGTH); continues(indent); s = s (s == "" ? "" : head ~ /^>/ ? " " : "\n") take(RLENGTH)) {
                    match(rest, /^[ \t\r\n]*/); take(RLENGTH); match(rest, /^[^\r\n]*/)
                }
                return s (head ~ /^.[0-9]?-/ ? "" : "\n")
            }
            while (flow ? match(rest, /^[ \t\r\n]*([^]}, \t\r\n#:]|:+[^]}, \t\r\n:])([^]}, \t\r\n:]|:+[^]}, \t\r\n:])*/) \
                : (rest ~ /^[ \t]*[^ \t\r\n]/ || continues(indent)) && match(rest, /^[ \t\r\n]*([^ \t\r\n#:]|:+[^ \t\r\n:])([^ \t\r\n:]|:+[^ \t\r\n:])*/))
                s = s take(RLENGTH)
            return s ~ /^(~|null)$/ ? "" : fold(s)
        }
        function key(path, flow,    name) {
            name = scalar(length(text), flow)
            if (peek() != ":") refuse()
            take(1)
            return name == "<<" ? path : path "/" name
        }
        function alias(source, path,    p, copies) {
            if (source == "") refuse()
            for (p in found) if (index(p "/", source "/") == 1) copies[path substr(p, length(source) + 1)] = found[p]
            for (p in copies) if (!(p in found)) found[p] = copies[p]
        }
        # The items of a list may be indented one column less than `indent` if the list is the value of a key.
        function node(path, indent, flow, of_key,    first, own, count) {
            first = peek(); own = column
            if (!flow && (first == "" || own < indent - (of_key && at_item()))) return
            if (match(rest, /^[&!][^ \t\r\n]*/)) { anchors[take(RLENGTH)] = path; node(path, indent, flow, of_key) }
            else if (match(rest, /^\*[^]}, \t\r\n]*/)) alias(anchors["&" substr(take(RLENGTH), 2)], path)
            else if (first == "[" || first == "{") {
                for (take(1); peek() !~ /[]}]/; take(peek() == ",")) {
                    node(first == "[" ? path "/" (++count) : key(path, 1), 0, 1)
                    if (peek() !~ /[]},]/) refuse()
                }
                take(1)
            } else if (!flow && at_item()) {
                do { take(1); node(path "/" (++count), own + 1) } while (peek() != "" && column == own && at_item())
            } else if (!flow && at_key()) {
                do node(key(path), own + 1, 0, 1); while (peek() != "" && column == own && at_key())
            } else { from[path] = length(text) - length(rest); found[path] = scalar(indent, flow); after[path] = length(rest) }
            if (!(path in found)) found[path] = ""
        }
        function get(path) { return path in found ? found[path] : "" }
        function show(what, value) { if (value != "") emit(index(what value, "\n") ? "unreadable a value of several lines" : what " " value) }
        function show_container(container,    i, p, user) {
            show("image", get(container "/image"))
            for (i = 1; (p = container "/command/" i) in found; i++) show("word", found[p])
            for (i = 1; (p = container "/args/" i) in found; i++) show("word", found[p])
            for (i = 1; (p = container "/env/" i) in found; i++) {
                show("env", get(p "/name"))
                if (get(p "/value") ~ /^[^\n]+$/) show("env-value", get(p "/name") "=" found[p "/value"])
            }
            user = get(container "/securityContext/runAsUser")
            show("user", user == "" ? get("/spec/securityContext/runAsUser") : user)
            show("grace", get("/spec/terminationGracePeriodSeconds"))
            for (p in found) if (p ~ /^\/metadata\/annotations\// && found[p] !~ /\n/) show("annotation " substr(p, 23), found[p])
            for (i = 1; (p = container "/volumeMounts/" i) in found; i++) {
                show("mount " get(p "/name") (tolower(get(p "/readOnly")) ~ /^(true|yes|on)$/ ? " ro" : " rw"), get(p "/mountPath"))
                show("subpath", get(p "/subPath"))
            }
            for (i = 1; (p = "/spec/volumes/" i) in found; i++)
                show("volume " get(p "/name") " " (get(p "/hostPath/type") == "" ? "-" : found[p "/hostPath/type"]), get(p "/hostPath/path"))
        }
        { text = text $0 "\n" }
        END {
            rest = text
            sub(/^\357\273\277/, "", rest)
            node("", 0)
            if (peek() != "") refuse()
            for (n = 1; (container = "/spec/containers/" n) in found; n++) {
                path = container "/image"
                if (wanted == "") show("image", get(path))
                else if (get(container "/name") != wanted) continue
                else if (image == "") show_container(container)
                else if (path in from) {
                    quote = match(substr(text, from[path] + 1, 1), /["\047]/) ? substr(text, from[path] + 1, 1) : ""
                    printf "%s", substr(text, 1, from[path]) quote image quote substr(text, length(text) - after[path] + 1)
                    exit 0
                }
            }
            exit image != ""
        }
    ' "$1"
}
