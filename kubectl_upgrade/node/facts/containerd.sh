# This node's containerd, and what it uses that containerd 2 has removed. With a version as the argument (2.3 or 2.3.8), also what
# the node's source offers. As for OS updates, only the node's own package lists are read.

include binary-location common containerd-config containerd-registries containerd-service package-owner updates containerd-settings

run_ctr() {
    timeout "$((5 * SLOWNESS))" ctr --address "$cri_socket" --namespace k8s.io "$@" 2>/dev/null </dev/null
}

# Print what containerd 1.x uses on this node that containerd 2 has removed:
#   removed PROBLEM<tab>FIX   a setting
#   v1alpha2 DATE             a client last used that version of the CRI on this day
#   schema1 IMAGE             a container uses an image that was converted from Docker Schema 1
#   unread WHAT               this could not be checked
removed_features() {
    local used images
    if read_settings "$daemon/exe" old; then
        { removed_settings old && removed_tls_settings; } | sed 's/^/removed /'
    else
        echo "unread its configuration"
    fi
    # 1.6.27 and 1.7.12 have added this command
    used=$(run_ctr deprecations list) || echo "unread its use of CRI v1alpha2 and of Schema 1 images"
    echo "$used" | awk '$1 ~ /cri-api-v1alpha2$/ { print "v1alpha2", substr($2, 1, 10) }'
    images=$(run_ctr images list --quiet 'labels."io.containerd.image/converted-docker-schema1"')
    [ -z "$images" ] || run_ctr containers list | awk '{ print $2 }' | grep -Fx "$images" | sort -u | sed 's/^/schema1 /'
}

# Print the images of running containers in which /etc/passwd or /etc/group is an absolute symbolic link.
images_with_linked_users() {
    local state id image
    read_settings "$daemon/exe" old || return
    state=$(daemon_flag state | grep . || setting old state)
    run_ctr containers list | while read -r id image _; do
        set -- "$state/io.containerd.runtime.v2.task/k8s.io/$id/rootfs/etc"
        [ -h "$1/passwd" ] || [ -h "$1/group" ] || continue
        if readlink "$1/passwd" "$1/group" | grep -q ^/; then
            echo "$image"
        fi
    done | sort -u
}

# Print the revisions of `package` in the node's cached package lists.
listed_revisions() {
    case $family in
        apt) apt-cache -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= madison "$package" | tr -d ' ' | cut -d '|' -f 2 ;;
        dnf)
            dnf --cacheonly --quiet --disableplugin=versionlock '--setopt=disable_excludes=all,*' repoquery \
                --queryformat '%{version}-%{release}\n' "$package"
            ;;
        zypper) ZYPP_READONLY_HACK=1 ZYPP_LOGFILE=/dev/null zypper --non-interactive --no-refresh --xmlout search --details --match-exact \
            --type package "$package" | sed -n '/repository="(System Packages)"/d; s/^<solvable .* edition="\([^"]*\)".*/\1/p' ;;
    esac 2>/dev/null </dev/null
}

# tarball_checksum VERSION: print `checksum sha256:DIGEST` from the file beside that release's tarball, or `download-error WHY`.
tarball_checksum() {
    local url answer
    if ! url=$(tarball_url "$1"); then
        echo "download-error $url"
        return
    fi
    answer=$(curl_binaries "$((15 * SLOWNESS))" --fail --max-filesize 4096 "$url.sha256sum" 2>&1) &&
        echo "$answer" | sed -En '1s/^([0-9a-f]{64})( .*)?$/checksum sha256:\1/p' | grep . && return
    echo "download-error $url.sha256sum: $(echo "$answer" | grep '^curl: ' | one_line 200 | grep . || echo no checksum was received)"
}

case ${1-} in *[!0-9.]*) die "expected a version, not: $1" ;; esac
if ! find_containerd; then
    echo "version none"
    exit 0
fi
echo "version $daemon_version"
case $daemon_version:${1-} in 1.* | *:?*) make_scratch containerd ;; esac
case $daemon_version in 1.*) removed_features ;; esac
[ -n "${1-}" ] || exit 0
case $1 in 2.2 | 2.2.*) images_with_linked_users | sed 's/^/linked-users /' ;; esac
[ -w "${daemon_binary%/*}" ] || echo "obstacle ${daemon_binary%/*} is read-only"
curl --version | grep -qw HTTP2 || echo "obstacle curl lacks HTTP/2, which is needed to test CRI"
if systemctl is-active --quiet docker </dev/null; then
    echo "docker yes"
fi
if package=$(package_owner "$daemon_binary"); then
    echo "package $package"
    echo "installed $(installed_upstream_version "$package")"
    find_manager || echo "obstacle the package $package is not managed by apt, dnf or zypper"
    listed_revisions | with_upstream_version | sed 's/ .*//; s/^/offered /' | sort -u
else
    case $1 in *.*.*) tarball_checksum "$1" ;; esac
fi
