# Shared code of the actions that change containerd: their first steps, and the release that fetch-containerd has downloaded.
# Variables whose names start with `daemon` describe the running containerd; find_containerd (containerd-service.sh) sets them.

include containerd-config containerd-service containerd-settings cri kubelet-config package-owner

release=$UPGRADE_CP_KEEP/containerd
# the new binaries and unit, laid out like /
new_files=$release/files

# begin_containerd_action VERSION: find the running containerd, and set `version` to VERSION and `package` to the package that
# owns its binary, which is empty if it came from a tarball. Exits with 0 if the runtime is not containerd, or already has this
# version.
begin_containerd_action() {
    check_argument VERSION "$1" "(1\\.[67]|2\\.$number)\\.$number"
    version=$1
    make_scratch containerd
    find_containerd
    # the node may just have booted
    retry_for 60 1 call_cri RuntimeService/Version ||
        fail "the container runtime at $cri_socket does not answer: $cri_error" "repair it (journalctl -u containerd), then apply again"
    if ! grep -aq containerd "$scratch/response"; then
        info "this node's container runtime is not containerd"
        exit 0
    fi
    find_containerd || fail "containerd is not run by containerd.service" "change containerd by hand on this node, then plan again"
    package=$(package_owner "$daemon_binary")
    if [ "$daemon_version" = "$version" ] && [ ! -e "$release/installing" ] &&
        { [ -z "$package" ] || [ "$(installed_upstream_version "$package")" = "$version" ]; }; then
        info "containerd $version is already running"
        exit 0
    fi
}

# Is the download complete and undamaged? Sets `archive` to its path and `archive_digest` to its SHA-256, both from the line
# `DIGEST FILE` in $release/fetched-VERSION.
is_fetched() {
    read -r archive_digest archive 2>/dev/null <"$release/fetched-$version" && archive=$release/$archive &&
        echo "$archive_digest  $archive" | sha256sum --check --status 2>/dev/null
}

# Unpack the download into the directory `new_files`, and check that its containerd runs. Of a package, only the binaries and the
# unit are kept. Each action unpacks it again, because these files are not flushed to disk.
unpack_release() {
    is_fetched || fail "containerd $version was not downloaded, or the download is damaged" "run abort, then apply again"
    make_empty_directory "$new_files"
    case $archive in
        *.deb) dpkg-deb --extract "$archive" "$new_files" ;;
        *.rpm) rpm2cpio "$archive" | (cd "$new_files" && cpio --quiet -id) ;;
        *) mkdir -p "$new_files${daemon_binary%/*}" && tar -xzf "$archive" -C "$new_files${daemon_binary%/*}" --no-same-owner \
            --strip-components=1 bin/containerd bin/containerd-shim-runc-v2 bin/ctr ;;
    esac || fail "cannot unpack $archive" "$fix_error_above"
    [ -z "$package" ] || (cd "$new_files" && find . ! -type d ! -path '*bin/*' ! -path '*/systemd/system/containerd.service' -delete)
    [ "$(containerd_version "$new_files$daemon_binary")" = "$version" ] ||
        fail "$daemon_binary of ${archive##*/} does not run as version $version: $("$new_files$daemon_binary" --version 2>&1 | one_line 300)" \
            "use a build for this operating system; the tarballs named containerd-static need no particular libc"
}

# In a downgrade, fail if a configuration file has a later format than the target version knows. An older containerd rejects such
# a file, or silently ignores its settings.
_require_known_formats() {
    local newest file format fix
    is_older "$version" "$daemon_version" || return 0
    newest=$("$new_files$daemon_binary" config default 2>/dev/null </dev/null | config_format -)
    for file in $(config_files old); do
        format=$(config_format "$file")
        case ${file##*/} in
            99-nvidia.toml)
                fix="delete $file without restarting containerd; NVIDIA's GPU Operator writes it again after the reboot (without the operator, run nvidia-ctk then)"
                ;;
            *) fix="rewrite that file in the format \`version = $newest\`" ;;
        esac
        [ "$format" -le "$newest" ] ||
            fail "$file has \`version = $format\`, which containerd $version cannot read" "$fix. Then prepare or apply again"
    done
}

# Write the settings of the running containerd to $scratch/old, and those of the new one to $scratch/new. Fails if either rejects
# the configuration.
read_both_settings() {
    read_settings "$daemon/exe" old ||
        fail "the running containerd rejects $daemon_config: $(startup_error <"$scratch/old.log")" "correct that file, then apply again"
    _require_known_formats
    read_settings "$new_files$daemon_binary" new ||
        fail "containerd $version rejects $daemon_config: $(startup_error <"$scratch/new.log")" \
            "correct that file and those that it imports; every version reads the format \`version = 2\`"
}

# Read containerd's log from stdin, and print why it or its CRI plugin did not start: the `error="…"` of a fatal line or of a
# failure to load that plugin, or a plain line such as `containerd: …`. Other lines are never printed, because they may contain
# the configuration. \134 is the backslash.
startup_error() {
    sed -En '/failed to load plugin.*io\.containerd\.(cri\.v1|grpc\.v1\.cri)|level=fatal/s/.* error="(([^"\\]|\\.)*)".*/\1/p
        /^(containerd|mount|unshare|env): /p' | head -n 1 | tr -d '\134' | cut -c 1-400
}

# Print the cgroup driver that the kubelet uses with the runtime at `cri_socket`.
effective_cgroup_driver() {
    cri_cgroup_driver || kubelet_setting cgroupDriver cgroup-driver | grep . || echo cgroupfs
}
