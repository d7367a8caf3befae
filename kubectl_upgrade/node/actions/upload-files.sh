#!/bin/sh
# The node's part of an upload for the hop to VERSION (v1.35.4). The client runs it twice, and sends files to helper.sh in between.
#   VERSION offer|offer-back ARCHITECTURE [SHA256,BYTES,PATH USE]…   print the number of each file that this node lacks
#   VERSION import                                                   import and pin the images
# USE is `always`, `image=NAME` or `package=NAME,REVISION`. An image or a package that is installed is not uploaded.

. "${0%/*}/../lib/action.sh"
include binary-location container-runtime containerd-settings free-space image-import registry-logins require-space uploads write-sizes

# is_installed USE: succeed if the node already has this image, or this revision of the package.
is_installed() {
    local name="${1#*=}"
    case $1 in
        image=*) has_image "$name" ;;
        package=*)
            {
                dpkg-query -W -f '${db:Status-Status} ${Version}\n' "${name%,*}"
                rpm -q --qf 'installed %{VERSION}-%{RELEASE}\n' "${name%,*}"
            } 2>/dev/null | grep -Fxq "installed ${name#*,}"
            ;;
        *) return 1 ;;
    esac
}

# is_uploaded SHA256 PATH
is_uploaded() {
    [ -e "$uploads/$2" ] && printf '%s  %s\n' "$1" "$uploads/$2" | sha256sum --check --status
}

# save_list [FILE USE]…: validate the offered files, and write a line `SHA256 BYTES PATH USE` for each to $upload_list.
save_list() {
    local list=''
    while [ "$#" -gt 0 ]; do
        check_argument FILE "$1" '[0-9a-f]{64},(0|[1-9][0-9]{0,10}),(deb|rpm|binary|image)(/[A-Za-z0-9][A-Za-z0-9._+-]*)+'
        check_argument USE "${2-}" 'always|image=[a-z0-9][a-z0-9._:/-]*:[A-Za-z0-9._-]+|package=[a-z][a-z-]*,[A-Za-z0-9.+-]+'
        list="$list$(echo "$1" | tr , ' ') $2\n"
        shift 2
    done
    printf '%b' "$list" | save_state "${upload_list##*/}" || exit 1
}

# Delete the files of earlier hops and of interrupted transfers.
delete_unlisted_files() {
    local path
    mkdir -p "$uploads" || fail_to_write "$uploads"
    find "$uploads" -type f -printf '%P\n' | while read -r path; do
        grep -Fq " $path " "$upload_list" || rm -f "$uploads/$path"
    done
}

report_lacking_files() {
    local checksum bytes path use position=0 total=0 unpacked=0
    while read -r checksum bytes path use; do
        position=$((position + 1))
        case $use in image=*) can_import_images || continue ;; esac
        if is_installed "$use" || is_uploaded "$checksum" "$path"; then
            continue
        fi
        rm -f "$uploads/$path"
        report_lacking "$position"
        total=$((total + bytes))
        case $use in image=*) unpacked=$((unpacked + $(imported_kib "$bytes") * 1024)) ;; esac
    done <"$upload_list"
    require_free_space "$uploads" "$total" "for the uploads"
    require_free_space "$(image_directory)" "$unpacked" "to import the images"
}

import_images() {
    local checksum bytes path use image output
    while read -r checksum bytes path use; do
        case $use in image=*) image=${use#*=} ;; *) continue ;; esac
        # an interrupted import leaves the image's name, but may not have unpacked it
        if [ -e "$uploads/$path" ] || ! has_image "$image"; then
            is_uploaded "$checksum" "$path" || fail "$uploads/$path is missing or has changed" "apply again, which uploads it"
            require_free_space "$(image_directory)" $(($(imported_kib "$bytes") << 10)) "to import $image"
            info "importing $image"
            output=$(import_image "$uploads/$path" "$image" 2>&1) ||
                fail "cannot import $image: $(last_line "$output")" "check \`journalctl -u containerd\` on this node, then apply again"
        fi
        pin_image "$image" "$version" || warn "cannot pin $image, so the kubelet may delete it while it is not in use"
        rm -f "$uploads/$path"
    done <"$upload_list"
}

# Fail unless this node has the new kube-proxy image, or can pull it. In a hop that workers skip, no later step would notice that.
# `hosts_roots` has the directories that configure registries, for registry.sh.
require_kube_proxy() {
    local image hosts_roots
    hosts_roots=$(hosts_directories)
    image=$(sed -n 's,.* image=\(.*/kube-proxy:\),\1,p' "$upload_list")
    if [ -z "$image" ] || has_image "$image" || pull_image "$image" || kubelet_has_login "$(full_image_name "$image")"; then
        return 0
    fi
    fail "this node can neither import nor pull $image: $(tail -n 1 "$pull_log" | one_line 300)" \
        "install containerd's ctr on this node, or provide the image in a registry, then apply again"
}

check_argument VERSION "${1-}" "v$version_pattern"
check_argument MODE "${2-}" 'offer|offer-back|import'
[ ! -d "$lib/../facts" ] || fail "an installed bundle accepts no uploads" "log in as a user with full sudo, or use a mirror"
version=$1
find_runtime
if [ "$2" != import ]; then
    check_argument ARCHITECTURE "${3-}" '[a-z0-9]+'
    [ "$3" = "$(node_architecture)" ] ||
        fail "the Node reports the architecture $3, but this machine has $(node_architecture)" "upgrade this node from a mirror"
    record_direction "${2#offer-}"
    shift 3
    save_list "$@"
    delete_unlisted_files
    report_lacking_files
elif ! uses_uploads; then
    fail "this node has no list of uploads" "apply again"
elif can_import_images; then
    import_images
else
    warn "no images were imported, because that needs containerd and ctr: this node pulls them from its registry"
    require_kube_proxy
fi
