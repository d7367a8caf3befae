# Read a static pod's manifest, in the form that kubeadm writes.

# static_pod FILE CONTAINER: print one line for each part of the container and of the pod's volumes:
#   word TEXT                a word of its command line
#   mount NAME MODE PATH     where it sees a volume; MODE is ro or rw
#   volume NAME TYPE PATH    a folder or file of the node; TYPE is a hostPath's, or -
#   unreadable LINE          something in a form that kubeadm does not write
static_pod() {
    awk -v wanted="$2" '
        function unescaped(scalar,    at, c, inner) {
            for (at = 2; at < length(scalar); at++) {
                c = substr(scalar, at, 1)
                if (c == "\\") {
                    c = substr(scalar, ++at, 1)
                    if (c != "\"" && c != "\\") print "unreadable " scalar
                }
                inner = inner c
            }
            return inner
        }
        # The text of a YAML scalar on one line.
        function text(scalar,    inner) {
            if (scalar ~ /^\047.*\047$/) {
                inner = substr(scalar, 2, length(scalar) - 2)
                gsub(/\047\047/, "\047", inner)
                return inner
            }
            if (scalar ~ /^".*"$/) return unescaped(scalar)
            if (scalar ~ /^[|>&*!{[]/) print "unreadable " scalar
            return scalar
        }
        function value(line) { sub(/^ *(- )?[A-Za-z]+: */, "", line); return text(line) }
        function end_container(    i) {
            if (name == wanted) for (i = 1; i <= count; i++) print found[i]
            count = 0; name = ""; part = ""
        }
        function end_mount() {
            if (mount != "") found[++count] = "mount " mounted " " mode " " mount
            mount = ""; mounted = ""; mode = "rw"
        }
        function end_volume() {
            if (path != "") print "volume " volume " " (type == "" ? "-" : type) " " path
            path = ""; type = ""; volume = ""
        }
        /^  [a-zA-Z]/ {
            end_mount(); end_container(); end_volume()
            section = $1
            next
        }
        section == "containers:" {
            if (/^  - /) { end_mount(); end_container(); sub(/^  - /, "    ") }
            if (/^    [a-zA-Z]/) { end_mount(); part = $1 }
            if (/^    name: /) name = value($0)
            if (part == "command:" || part == "args:") {
                if (/^    - /) { sub(/^    - /, ""); found[++count] = "word " text($0) }
            }
            if (part == "volumeMounts:") {
                if (/^    - /) { end_mount(); sub(/^    - /, "      ") }
                if (/^      mountPath: /) mount = value($0)
                if (/^      name: /) mounted = value($0)
                if (/^      readOnly: true/) mode = "ro"
            }
        }
        section == "volumes:" {
            if (/^  - /) { end_volume(); sub(/^  - /, "    ") }
            if (/^    name: /) volume = value($0)
            if (/^      path: /) path = value($0)
            if (/^      type: /) type = value($0)
        }
        END { end_mount(); end_container(); end_volume() }
    ' "$1"
}
