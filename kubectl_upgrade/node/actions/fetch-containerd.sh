#!/bin/sh
# Download containerd VERSION (2.3.8) in the form in which this node has it: as a package, or as the release's tarball, which must
# have one of the checksums in the further arguments. Nothing is installed.

. "${0%/*}/../lib/action.sh"
include binary-location containerd-package containerd-release containerd-service require-space

# is_pinned DIGEST
is_pinned() {
    case " $checksums " in *" sha256:$1 "*) ;; *) return 1 ;; esac
}

download_tarball() {
    local url error digest
    url=$(tarball_url "$version") || fail "cannot download containerd: $url" "correct that file, then apply again"
    archive=$release/containerd.tar.gz
    info "downloading $url"
    error=$(curl_binaries 0 --fail --retry 3 --output "$archive" "$url" 2>&1) || fail "cannot download $url: $error" \
        "publish it there, or name a mirror in the setting containerdUrl or in /etc/upgrade-cp/containerd, then apply again"
    digest=$(sha256sum "$archive" | cut -d ' ' -f 1)
    is_pinned "$digest" || fail "$url has the checksum sha256:$digest, which the plan does not pin" \
        "find out whether the file has changed; if plan did not probe this node, plan again with --probe-workers all"
}

begin_containerd_action "${1-}"
shift
for checksum; do check_argument CHECKSUM "$checksum" 'sha256:[0-9a-f]{64}'; done
checksums=$*
if is_fetched && { [ -n "$package" ] || is_pinned "$archive_digest"; }; then
    info "containerd $version is already downloaded"
    exit 0
fi
make_empty_directory "$release"
require_free_space "$release" $((300 << 20)) "to download and unpack containerd"
if [ -n "$package" ]; then
    use_package_manager
    download_package
else
    download_tarball
fi
# The path is relative, because a run renames the directory of `prepare`.
flush "$archive" && (cd "$release" && sha256sum "${archive#"$release"/}") | save_state "containerd/fetched-$version" || exit 1
info "downloaded ${archive##*/}"
