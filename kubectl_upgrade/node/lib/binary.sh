# Programs of Kubernetes that are plain files: fetched, verified, put in the place of their predecessors.

include disk-room binary-location binary-place

store=$UPGRADE_CP_KEEP/binaries

# download ADDRESS FILE
download() {
    said=$(ask_location --fail --retry 3 --output "$2" "$1" 2>&1) || { said="$1: $said" && return 1; }
}

# has_its_checksum FILE ADDRESS: the one that lies beside it there, the digest alone or as sha256sum writes it.
has_its_checksum() {
    local kind digest
    for kind in sha256 sha512; do
        download "$2.$kind" "$1.$kind" || continue
        digest=$(head -c 1000 "$1.$kind" | tr '[:upper:]' '[:lower:]' | grep -Eo '^[0-9a-f]{64,128}' | head -n 1)
        rm -f "$1.$kind"
        printf '%s  %s\n' "$digest" "$1" | "${kind}sum" --check --status 2>/dev/null && return
        said="$2 is not what $2.$kind says"
        return 1
    done
    said="no checksum of it can be had: $said"
    return 1
}

# fetch PROGRAM VERSION: into the store, whole and verified, unless it is there; `said` tells why it cannot be had.
fetch() {
    local from new length is
    [ "$(version_of "$1" "$store/$1")" != "$2" ] || return 0
    said=$(location) || return 1
    from=$(address "$2")/$1
    new=$store/$1.new
    { mkdir -p "$store" && rm -f "$store/$1"; } || fail "cannot write $store" "$no_room"
    length=$(ask_location --fail --head "$from" 2>&1 | tr -d '\r' | sed -n 's/^content-length: *\([0-9]*\)$/\1/Ip' | tail -n 1)
    need_room "$store" "${length:-$usual_length}" "to fetch $1 $2"
    say "fetching $from"
    { download "$from" "$new" && has_its_checksum "$new" "$from"; } || return 1
    { chmod 755 "$new" && flush "$new" && mv "$new" "$store/$1" && flush "$store"; } || fail "cannot write $store/$1" "$no_room"
    is=$(version_of "$1" "$store/$1")
    [ "$is" != "$2" ] || return 0
    said="$from says that it is ${is:-no $1 at all}, not $2"
    return 1
}

# when a server does not say: none of the three has had more
usual_length=100000000

must_fetch() {
    fetch "$1" "$2" || fail "$1 $2 cannot be had: $said" \
        "publish it there (a mirror may lag behind), or correct $location_file on this node, then apply again"
}

# prove_flags VERSION [FILE]: would the kubelet in the store start with what this node gives it? FILE is not judged.
prove_flags() {
    flags_known "$store/kubelet" "${2-}" || refuse_kubelet "$1"
}

# has_other_kubectl VERSION [back]: beside kubeadm or the kubelet, an older one, or a newer one in a rollback. One from
# elsewhere is not ours to replace. Sets `old`.
has_other_kubectl() {
    local found
    found=$(command -v kubectl) || return 1
    case ${found%/*} in "$(dirname "$(path_of kubeadm)")" | "$(dirname "$(path_of kubelet)")") ;; *) return 1 ;; esac
    old=$(version_of kubectl "$found")
    if [ "${2-}" = back ]; then older "$1" "$old"; else older "$old" "$1"; fi
}

# put_in_place PROGRAM VERSION FILE: a copy of the file takes the place of what is there, with its owner, mode, SELinux context
# and capabilities. Where a link names the old version, the new one gets a neighbour of that name, and the link leads there:
# no folder of a version ever holds another one.
put_in_place() {
    local like target file new
    find_place "$1"
    like=$file
    [ -e "$like" ] || like=$(readlink -f "$(kubelet_program)")
    target=
    if [ -n "$old" ] && is_named "$path" "$old"; then
        target=$(readlink "$path" | sed "s/$(printf '%s' "$old" | sed 's/\./\\./g')/$2/g")
        file=$(cd "${path%/*}" && readlink -m "$target")
    fi
    new=$file.upgrade-cp
    if ! { mkdir -p "${file%/*}" && cp "$3" "$new" && cp --attributes-only --preserve=all "$like" "$new" &&
        touch "$new" && flush "$new" && mv -T "$new" "$file" && flush "${file%/*}" && lead_there; }; then
        rm -f "$new"
        fail "cannot replace $path" "read the words above and put the cause right on this node, then apply again"
    fi
    say "$path is $1 $2 now, it was ${old:-not there}"
}

lead_there() {
    [ -z "$target" ] ||
        { ln -sfn "$target" "$path.upgrade-cp" && mv -T "$path.upgrade-cp" "$path" && flush "${path%/*}"; }
}
