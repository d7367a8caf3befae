# The facts `packages` and `offers` of a node whose kubelet does not belong to a package.
#
# Such a node downloads kubeadm and the kubelet as plain binaries, from a server like dl.k8s.io. The entry points are:
#   print_binary_packages  for facts/packages.sh: which versions are installed, and whether they can be replaced
#   print_binary_offers    for facts/offers.sh: which versions the server has
#   binary_family          for facts/offers.sh: whether there is a kubelet at all
# print_binary_offers calls offered_patches for each minor version. That probes the server with request_patches and
# request_files, and summarizes their answers with print_releases.

include node-binaries binary-location binary-paths common probe-cache

# fail WHAT WHAT_TO_DO: print both and exit. require_replaceable calls this, and only actions have the usual definition.
fail() {
    echo "$1: $2"
    exit 1
}

# Print `binary`, or `sysext` if the kubelet comes from a systemd-sysext image. Returns 1 if there is no kubelet.
binary_family() {
    local kubelet source mount_point _
    kubelet=$(kubelet_binary)
    [ -x "$kubelet" ] || return 1
    kubelet=$(readlink -f "$kubelet")
    while read -r source mount_point _; do
        case $source:$kubelet in "sysext:$mount_point"/*) echo sysext && return ;; esac
    done </proc/self/mounts
    echo binary
}

# Print the lines of the fact `packages`: `family binary` (or `sysext`, or `unknown`) and `repository none`. For `binary`, also
# print `installed NAME VERSION` for kubeadm and the kubelet, and `trouble WHY` for each obstacle to replacing them.
print_binary_packages() {
    local family problem name
    family=$(binary_family) || family=unknown
    echo "family $family"
    echo "repository none"
    [ "$family" = binary ] || return 0
    problem=$(binaries_url_template) || echo "trouble $problem"
    for name in kubeadm kubelet; do
        problem=$(require_replaceable "$name") || echo "trouble $problem"
        installed_version "$name" | sed "s/^/installed $name /"
    done
}

# A server has no directory listing, so each patch from 0 to last_patch is requested. 24 is only a generous upper bound: a minor
# version gets about one patch release a month, for about 14 months. A higher patch is not found. Five connections for each minor
# send these requests at the same time, because a distant server needs a second or more for each answer.
last_patch=24
connections=5

# request_files PATTERN PATCH/FILE…: send a HEAD request for each file, and print `found PATCH/FILE` for each that the server has.
# PATTERN is the URL of a release's directory with `*` for the patch number, and PATCH/FILE is, for example, 4/kubeadm. Prints
# `silent WHY` if the server timed out or is overloaded, and `refused WHY` after any other error of curl.
request_files() {
    local pattern="$1" files file url codes status
    shift
    files=$*
    # Collect the arguments for curl in "$@": `--output /dev/null URL` for each file. A file:// URL is checked directly.
    set --
    for file in $files; do
        url=$(printf '%s' "$pattern" | sed "s/\*/${file%/*}/g")/${file#*/}
        case $url in
            file://*) [ ! -e "${url#file://}" ] || echo "found $file" ;;
            *) set -- "$@" --output /dev/null "$url" ;;
        esac
    done
    [ "$#" -gt 0 ] || return 0
    # `codes` gets one HTTP status per line, in the order of the URLs, and any error message. `status` is the exit code of curl,
    # where 28 is a timeout.
    codes=$(curl_binaries 0 --head --fail-early --write-out '%{http_code}\n' "$@" 2>&1)
    status=$?
    case $status in
        0) ;;
        28) echo "silent $pattern did not answer in time" && return ;;
        *) echo "refused $pattern: $(printf '%s\n' "$codes" | grep -v '^[0-9]*$' | head -n 1)" && return ;;
    esac
    # From here on, "$@" holds the PATCH/FILE names and `status` is an HTTP status. `shift` keeps $1 at the file that it is for.
    # shellcheck disable=SC2086 # a list of words
    set -- $files
    for status in $(printf '%s\n' "$codes" | grep -Ex '[0-9]{3}'); do
        case $status in
            200) echo "found $1" ;;
            429 | 5??) echo "silent $pattern answered with HTTP status $status" ;;
        esac
        shift
    done
}

# request_patches PATTERN PATCH…: request each kubeadm, and for those that exist, the other files that fetch-packages needs. The
# last request is for the .sha512 of each binary that has no .sha256. Prints the lines of request_files.
# shellcheck disable=SC2046 # lists of words
request_patches() {
    local pattern="$1" kubeadms others
    shift
    kubeadms=$(request_files "$pattern" $(printf '%s/kubeadm\n' "$@"))
    others=$(request_files "$pattern" $(printf '%s\n' "$kubeadms" |
        sed -n 's,^found \(.*\)/kubeadm$,\1/kubeadm.sha256 \1/kubelet \1/kubelet.sha256,p'))
    print_lines "$kubeadms"
    print_lines "$others"
    request_files "$pattern" $(printf '%s\n' "$kubeadms" "$others" |
        awk '$1 == "found" { found[$2] }
            END { for (file in found) if (file !~ /sha256$/ && !((file ".sha256") in found)) print file ".sha512" }')
}

# print_releases MINOR: read the lines of request_patches. Print `offered VERSION`, or `incomplete VERSION MISSING_FILES`.
# MINOR is only the number, such as 35. In awk, `found` is the set of PATCH/FILE, and missing(NAME) returns `, FILE` if that
# binary or its checksum is not in it.
print_releases() {
    awk -v minor="$1" '
        function missing(name) {
            if (!((patch "/" name) in found)) return ", " name
            if (!((patch "/" name ".sha256") in found) && !((patch "/" name ".sha512") in found)) return ", " name ".sha256"
            return ""
        }
        { found[$2] }
        END {
            for (file in found) {
                patch = file
                if (!sub(/\/kubeadm$/, "", patch)) continue
                files = missing("kubeadm") missing("kubelet")
                if (files == "") print "offered 1." minor "." patch
                else print "incomplete 1." minor "." patch " " substr(files, 3)
            }
        }
    '
}

# offered_patches MINOR: print `served v1.MINOR`, and a line of print_releases for each kubeadm on the server. If there is
# none, print `refused v1.MINOR WHY`, or `silent v1.MINOR WHY` if the server is too slow or overloaded.
offered_patches() {
    local pattern first answers problem
    pattern=$(binaries_url "1.$1.*")
    # Each background job takes every fifth patch: 0 5 10…, 1 6 11…, and so on.
    answers=$(for first in $(seq 0 $((connections - 1))); do
        # shellcheck disable=SC2046 # a list of numbers
        request_patches "$pattern" $(seq "$first" "$connections" "$last_patch") &
    done)
    # an incomplete answer is discarded, because it may lack the newest patches
    if problem=$(printf '%s\n' "$answers" | sort | grep -Em 1 '^(refused|silent) '); then
        echo "${problem%% *} v1.$1 ${problem#* }"
    elif [ -z "$answers" ]; then
        echo "refused v1.$1 no kubeadm was found at $pattern"
    else
        echo "served v1.$1"
        printf '%s\n' "$answers" | print_releases "$1"
    fi
}

# print_binary_offers MINOR CLUSTER_MINOR: print the lines of the fact `offers` for all minors from this node's own, or from the
# cluster's if that is lower, up to MINOR. Both arguments are only the number, such as 35.
print_binary_offers() {
    local problem own minor
    problem=$(binaries_url_template) || die "$problem"
    own=$({ installed_version kubeadm && installed_version kubelet; } | cut -d . -f 2 | sort -n | head -n 1)
    [ -n "$own" ] || die "neither kubeadm nor the kubelet reports its version"
    own=$((own < $2 ? own : $2))
    for minor in $(seq "$((own < $1 ? own : $1))" "$1"); do
        offered_patches "$minor" &
    done | sort
}
