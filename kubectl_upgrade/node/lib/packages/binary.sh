# Download, verify and install plain binaries of kubeadm, kubelet and kubectl.

include binary-location binary-paths package-owner require-space uploads

downloads=$UPGRADE_CP_KEEP/binaries

# download_verified URL FILE: download a file and compare it with the checksum next to it on the server, which may be
# the bare digest or sha256sum's output. On failure, print why and return 1.
download_verified() {
    local error algorithm checksum digest
    if ! error=$(curl_binaries 0 --fail --retry 3 --output "$2" "$1" 2>&1); then
        echo "$1: $error"
        return 1
    fi
    for algorithm in sha256 sha512; do
        checksum=$2.$algorithm
        error=$(curl_binaries 0 --fail --retry 3 --output "$checksum" "$1.$algorithm" 2>&1) || continue
        digest=$(head -c 1000 "$checksum" | tr '[:upper:]' '[:lower:]' | grep -Eo '^[0-9a-f]{64,128}' | head -n 1)
        rm -f "$checksum"
        printf '%s  %s\n' "$digest" "$2" | "${algorithm}sum" --check --status 2>/dev/null && return
        echo "$1 does not match the checksum in $1.$algorithm"
        return 1
    done
    echo "neither $1.sha256 nor $1.sha512 is available: $error"
    return 1
}

# fetch_binary NAME VERSION: download it to $downloads unless it is there. On failure, set `fetch_error` and return 1.
fetch_binary() {
    local file="$downloads/$1" url size version
    [ "$(binary_version "$1" "$file")" != "$2" ] || return 0
    if uses_uploads; then
        url=file://$uploads/binary/v$2/$(node_architecture)/$1
    else
        fetch_error=$(binaries_url_template) || return 1
        url=$(binaries_url "$2")/$1
    fi
    { mkdir -p "$downloads" && rm -f "$file"; } || fail_to_write "$downloads"
    size=$(curl_binaries 0 --fail --head "$url" 2>&1 | tr -d '\r' | sed -n 's/^content-length: *\([0-9]*\)$/\1/Ip' | tail -n 1)
    # assume 100 MB if the server does not report the size
    require_free_space "$downloads" "${size:-100000000}" "to download $1 $2"
    info "downloading $url"
    fetch_error=$(download_verified "$url" "$file.new") || return 1
    { chmod 755 "$file.new" && commit_file "$file.new" "$file"; } || fail_to_write "$file"
    version=$(binary_version "$1" "$file")
    fetch_error="$url reports version ${version:-none}, not $2"
    [ "$version" = "$2" ]
}

# require_binary NAME VERSION: like fetch_binary, but fail the action if that does not work.
require_binary() {
    local setting=--binaries-url
    if [ -e "$binaries_file" ] || [ -z "$binaries_url_setting" ]; then
        setting="$binaries_file on this node"
    fi
    fetch_binary "$1" "$2" || fail "cannot download $1 $2: $fetch_error" \
        "publish it there (a mirror may lag behind), or name another server in $setting, then apply again"
}

# fetch_kubectl VERSION [back]: download kubectl if the node has an older one, or a newer one in a rollback, in the
# directory of kubeadm or the kubelet. Returns 1 if kubectl is not to be replaced. A node works without it, so a failed
# download is only reported.
fetch_kubectl() {
    local path version owner
    path=$(command -v kubectl) || return 1
    case ${path%/*} in "$(dirname "$(binary_path kubeadm)")" | "$(dirname "$(binary_path kubelet)")") ;; *) return 1 ;; esac
    version=$(binary_version kubectl "$path")
    if [ "${2-}" = back ]; then is_older "$1" "$version"; else is_older "$version" "$1"; fi || return 1
    if owner=$(package_owner "$path"); then
        info "kubectl stays at $version: it belongs to the package $owner"
        return 1
    fi
    if ! fetch_binary kubectl "$1"; then
        info "kubectl stays at $version: $fetch_error"
        return 1
    fi
}

# install_binary NAME VERSION SOURCE: atomically replace the installed binary with a copy of SOURCE, keeping its owner,
# mode, SELinux context and capabilities. If a symlink names the old version, the copy goes to the corresponding path of
# the new version and the symlink is switched to it.
install_binary() {
    local path file previous template target=''
    require_replaceable "$1"
    path=$(binary_path "$1")
    file=$(readlink -f "$path")
    previous=$(binary_version "$1" "$file")
    template=$file
    [ -e "$template" ] || template=$(readlink -f "$(kubelet_binary)")
    if [ -n "$previous" ] && links_to_version "$path" "$previous"; then
        target=$(link_for_version "$path" "$previous" "$2")
        file=$(cd "${path%/*}" && readlink -m "$target")
    fi
    if ! { mkdir -p "${file%/*}" && cp "$3" "$file.upgrade-cp" &&
        cp --attributes-only --preserve=all "$template" "$file.upgrade-cp" && touch "$file.upgrade-cp" &&
        commit_file "$file.upgrade-cp" "$file" && { [ -z "$target" ] || switch_symlink "$path" "$target"; }; }; then
        rm -f "$file.upgrade-cp"
        fail "cannot replace $path" "$fix_error_above"
    fi
    info "installed $1 $2 as $path (was ${previous:-missing})"
}

# switch_symlink PATH TARGET: atomically point the symlink PATH at TARGET.
switch_symlink() {
    ln -sfn "$2" "$1.upgrade-cp" && mv -T "$1.upgrade-cp" "$1" && flush "${1%/*}"
}
