# The kubelet program that fetch-packages has brought.

include family-step-back

# find_new_kubelet VERSION FAMILY: set `kubelet` to it. What it unpacked counts until the next boot only, since it isn't synced.
find_new_kubelet() {
    for kubelet in "$UPGRADE_CP_KEEP/kubelet-${1#v}"-*"-$(cat /proc/sys/kernel/random/boot_id)" \
        "$UPGRADE_CP_KEEP/binaries/kubelet" "$(kubelet_program)"; do
        [ "$("$kubelet" --version 2>/dev/null </dev/null)" != "Kubernetes $1" ] || return 0
    done
    [ "$2" != binary ] || fail "there is no kubelet $1 on this node" "put fetch-packages before this step, then apply again"
    include_step_back "$2"
    # a rollback needs that, and nothing is installed here
    allow_older
    must_find kubelet "${1#v}"
    # shellcheck disable=SC2154 # must_find and unpack set these
    unpack kubelet "$revision" && kubelet=$aside/usr/bin/kubelet
}

# add_kubelet VERSION FAMILY FOLDER: lay it into FOLDER as this node starts it, with the present one's owner, mode and SELinux
# context. Where a link names the old version, it leads to a new neighbour.
add_kubelet() {
    local path file target beside
    find_new_kubelet "$1" "$2"
    path=$(kubelet_program)
    old=$("$path" --version 2>/dev/null </dev/null | sed -n 's/^Kubernetes v//p')
    [ "v$old" != "$1" ] || return 0
    file=$(readlink -f "$path")
    mkdir -p "$3${path%/*}" || fail "cannot write $3" "make room on the disk of this node, then apply again; nothing was changed"
    case $(readlink "$path") in
        *"$old"*)
            target=$(readlink "$path" | sed "s/$(printf '%s' "$old" | sed 's/\./\\./g')/${1#v}/g")
            ln -s "$target" "$3$path"
            beside=$(cd "${path%/*}" && readlink -m "$target")
            ;;
        *)
            path=$file
            mkdir -p "$3${path%/*}"
            beside=$3$path
            ;;
    esac
    { mkdir -p "${beside%/*}" && cp "$kubelet" "$beside" && cp --attributes-only --preserve=all "$file" "$beside"; } ||
        fail "cannot write $beside" "make room on the disk of this node, then apply again; nothing was changed"
}
