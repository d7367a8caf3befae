# What the facts `packages` and `offers` say of a node whose kubelet belongs to no package.

include programs binary-location binary-place

# In binary-place.sh this is the end; here it is what a node says of itself.
fail() {
    echo "$1: $2"
    exit 1
}

# Print `binary`, or `sysext` where an image that systemd-sysext has merged brings the kubelet; 1 when there is no kubelet.
plain_family() {
    local program place merged
    program=$(kubelet_program)
    [ -x "$program" ] || return 1
    place=$(readlink -f "$program")
    # what it merges is mounted under its name
    # shellcheck disable=SC2013 # the words are wanted
    for merged in $(awk '$1 == "sysext" { print $2 }' /proc/self/mounts); do
        case $place in "$merged"/*) echo sysext && return ;; esac
    done
    echo binary
}

# The lines of the fact `packages`.
plain_packages() {
    local family why program old
    family=$(plain_family) || family=unknown
    echo "family $family"
    echo "repository none"
    [ "$family" = binary ] || return 0
    why=$(location) || echo "trouble $why"
    for program in kubeadm kubelet; do
        why=$(find_place "$program") || echo "trouble $why"
        old=$(version_of "$program" "$(path_of "$program")")
        [ -z "$old" ] || echo "installed $program $old"
    done
}

# offered_patches MINOR: `served v1.MINOR` and `offered 1.MINOR.PATCH` for each kubeadm that lies there (whoever publishes
# one publishes the others), else `refused v1.MINOR WHY`, or `silent v1.MINOR WHY` in want of time. An address cannot be
# listed: it is asked for the 25 first patches, more than any minor has had.
offered_patches() {
    local folder files answer why file codes offered
    folder=$(address "1.$1.@")
    files=$(seq 0 24 | awk -v folder="$folder" '{ file = folder; gsub(/@/, $1, file); print file "/kubeadm" }')
    folder=$(printf '%s' "$folder" | tr @ '*')
    answer=refused
    why="no kubeadm of it lies at $folder"
    case $folder in
        file://*) codes=$(for file in $files; do if [ -e "${file#file://}" ]; then echo 200; else echo 404; fi; done) ;;
        *)
            patience=6
            # shellcheck disable=SC2046 # a list of words
            # shellcheck disable=SC2086 # a list of words
            codes=$(set -- $(printf -- '--output /dev/null %s ' $files) &&
                ask_location --head --fail-early --write-out '%{http_code}\n' "$@" 2>&1)
            case $? in
                0) ;;
                124) answer=silent codes='' why="$folder answers too slowly" ;;
                # who has answered a part of it may have newer ones
                *) why=$(printf '%s\n' "$codes" | grep -v '^[0-9]*$' | head -n 1) codes='' ;;
            esac
            ;;
    esac
    offered=$(printf '%s\n' "$codes" | awk -v minor="$1" '/^200$/ { print "offered 1." minor "." NR - 1 }')
    if [ -n "$offered" ]; then
        printf '%s\n' "served v1.$1" "$offered"
    else
        echo "$answer v1.$1 $why"
    fi
}

# plain_offers MINOR: the lines of the fact `offers`, of this node's minor and of those that follow up to MINOR.
plain_offers() {
    local why program own minor
    why=$(location) || { echo "$why" >&2 && exit 1; }
    own=$(for program in kubeadm kubelet; do version_of "$program" "$(path_of "$program")"; done | cut -d . -f 2 | sort -n | head -n 1)
    [ -n "$own" ] || { echo "neither kubeadm nor kubelet says its version" >&2 && exit 1; }
    for minor in $(seq "$((own < $1 ? own : $1))" "$1"); do
        offered_patches "$minor"
    done
    return 0
}
