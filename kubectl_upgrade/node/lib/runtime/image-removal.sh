# Find and remove Kubernetes images that are older than those that a node needs. The caller runs find_runtime, and sets `hosts_roots`
# as registry.sh describes.
#
# An image is one line: its ID, then all of its names, and `pinned` if the runtime protects it. The arguments `ID NAME…` are the
# words of such a line:
#   sha256:… registry.k8s.io/etcd:3.6.5-0 registry.k8s.io/etcd@sha256:…

include container-runtime endpoint registry

# Print why this node cannot remove images, if it cannot.
image_removal_obstacle() {
    case $client in
        crictl) ;;
        ctr)
            if has_image_service; then
                echo "only crictl can reach the kubelet's image service, and it is not installed"
            fi
            ;;
        *) echo "crictl is not installed" ;;
    esac
}

# Print one line for each image, or return 1. ctr prints a row for each name, with the digest in the third column. crictl prints a
# block of `ID:`, `RepoTags:`, `RepoDigests:` and `Pinned:` lines for each image.
list_images() {
    local listed
    if [ "$client" = ctr ]; then
        listed=$(run_image_client ls 2>/dev/null) || return 1
        printf '%s\n' "$listed" | awk '
            NR > 1 { names[$3] = names[$3] " " $1 (/io\.cri-containerd\.pinned=pinned/ ? " pinned" : "") }
            END { for (digest in names) print digest names[digest] }
        '
    else
        listed=$(run_image_client images --verbose 2>/dev/null) || return 1
        printf '%s\n' "$listed" | awk '
            $1 == "ID:" { id = $2 }
            $1 == "RepoTags:" || $1 == "RepoDigests:" { names[id] = names[id] " " $2 }
            $0 == "Pinned: true" { names[id] = names[id] " pinned" }
            END { for (id in names) print id names[id] }
        '
    fi
}

# Print the names and IDs of the images of all containers, including those that have exited.
used_images() {
    local listed
    if [ "$client" = ctr ]; then
        listed=$(timeout "$((30 * SLOWNESS))" ctr --address "${endpoint#unix://}" \
            --namespace k8s.io containers ls 2>/dev/null </dev/null) &&
            printf '%s\n' "$listed" | awk 'NR > 1 { print $2 }'
    else
        listed=$(run_image_client ps --all --output json 2>/dev/null) &&
            printf '%s\n' "$listed" | sed -En 's/^ *"(image|imageId|imageRef)": *"([^"]+)".*/\2/p'
    fi
}

# superseded_images REPOSITORIES NEEDED: read images from stdin, and print those that are older than what the node needs. Both
# arguments are lists of words, such as registry.k8s.io/etcd and etcd:3.6.5-0. Removing an image removes all of its names, so each
# name must be in one of REPOSITORIES, and each tag must be a release that is older than every entry of NEEDED for that component.
# In awk, number() turns a version into an integer for comparisons, and `oldest` has the lowest needed one for each component.
# `next` rejects the whole image, whereas `continue` skips one of its names.
superseded_images() {
    awk -v repositories="$1" -v needed="$2" '
        function number(tag,    parts) {
            sub(/^v/, "", tag)
            split(tag, parts, /[^0-9]/)
            return (parts[1] * 10000 + parts[2]) * 10000 + parts[3]
        }
        BEGIN {
            for (i = split(repositories, words, " "); i; i--) known[words[i]] = 1
            for (i = split(needed, words, " "); i; i--) {
                split(words[i], pair, ":")
                if (!(pair[1] in oldest) || number(pair[2]) < oldest[pair[1]]) oldest[pair[1]] = number(pair[2])
            }
        }
        {
            tags = 0
            for (i = 2; i <= NF; i++) {
                if ($i ~ /^sha256:/ || $i == "pinned") continue
                repository = tag = $i
                by_digest = sub(/@.*/, "", repository)
                if (!by_digest) sub(/:[^:\/]*$/, "", repository)
                if (!(repository in known)) next
                if (by_digest) continue
                sub(/.*:/, "", tag)
                sub(/.*\//, "", repository)
                if (tag !~ /^v?[0-9]+\.[0-9]+\.[0-9]+(-[0-9]+)?$/ || number(tag) >= oldest[repository] + 0) next
                tags++
            }
            if (tags) print
        }
    '
}

# image_tags ID NAME…: print the names that have the form REPOSITORY:TAG.
image_tags() {
    printf '%s\n' "$@" | grep -v -e @ -e '^sha256:' | grep /
}

# is_pinned ID NAME…
is_pinned() {
    printf '%s\n' "$@" | grep -Fxq pinned
}

# is_used USED ID NAME…: whether the runtime protects the image or a container uses it. USED is the output of used_images.
is_used() {
    local used="$1"
    shift
    if is_pinned "$@"; then
        return 0
    fi
    [ -n "$used" ] && printf '%s\n' "$@" | grep -Fxq -e "$used"
}

# image_has_digest DIGEST ID NAME…: ctr lists the digest as the image's ID, and crictl in a name of the form REPOSITORY@DIGEST.
image_has_digest() {
    local digest="$1" name
    shift
    for name; do
        case $name in "$digest" | *@"$digest") return 0 ;; esac
    done
    return 1
}

# _is_outside_this_node URL: is this registry known to be on another machine? A mirror on one of the node's own addresses, such as
# Spegel, may serve the very copy that is about to be removed.
_is_outside_this_node() {
    local authority="${1#*://}" host
    authority=${authority%%/*}
    host=$(host_of "${authority##*@}")
    case $host in localhost | *.localhost | ::1) return 1 ;; esac
    is_local_address "$host"
    case $? in
        0) return 1 ;;
        1) return 0 ;;
    esac
    # Without ip, the node's addresses are unknown. Otherwise the name does not resolve, which is normal behind a proxy.
    command -v ip >/dev/null && [ -n "${https_proxy-}${HTTPS_PROXY-}${http_proxy-}" ]
}

# pull_evidence ID NAME…: find out whether the image could be pulled again. Prints `same` if a registry outside this node offers
# this very image under each of its tags, `different` if its digest differs or is not reported, and otherwise the `answer` of
# registry_has: absent, guarded or unknown. An image that was imported or built on the node may have a tag that a registry has
# too.
pull_evidence() {
    local tag digest answer message
    for tag in $(image_tags "$@"); do
        if ! registry_has "${tag%:*}" "${tag##*:}" 4 _is_outside_this_node; then
            echo "$answer"
            return
        fi
        digest=$(printf '%s\n' "$answer" | grep -i '^docker-content-digest:' | grep -Eo 'sha256:[0-9a-f]{64}' | tail -n 1)
        if [ -z "$digest" ] || ! image_has_digest "$digest" "$@"; then
            echo different
            return
        fi
    done
    echo same
}

# remove_image ID NAME…: remove the image. ctr gets all of its names, because containerd keeps the layers until they are gone.
remove_image() {
    local id="$1"
    shift
    if [ "$client" = ctr ]; then
        run_image_client rm --sync "$@"
    else
        run_image_client rmi "$id"
    fi
}
