# containerd as a package of apt, dnf or zypper, from the node's own repositories.
# Call begin_containerd_action first, which sets `package` to the name of containerd's package and `version` to the wanted
# version. `release` is the directory for this download, and `archive` the path of the downloaded .deb or .rpm.

include containerd-release containerd-service packages rpm-versions system-packages updates

# Load the system's package manager, and set `run_sandbox` and `sandbox` to its working directory for this release.
use_package_manager() {
    # apt-system.sh sets this for its own use
    local scratch
    include_system_manager
    run_sandbox=$release/manager
    sandbox=$run_sandbox
    manage_containerd_separately "$package"
    allow_downgrades
}

# Download the index of the node's repositories to the sandbox. With apt, repositories that fail are skipped.
_refresh_index() {
    if [ "$family" != apt ]; then
        refresh_lists all
        return
    fi
    copy_system_lists
    ln -sfn /etc/apt "$run_sandbox/sources" || fail_to_write "$run_sandbox"
    apt_get update || info "continuing without these repositories"
}

# Download and verify the newest package of `version`, and set `archive`.
download_package() {
    local offered revision
    recover_transaction
    _refresh_index
    offered=$(offered_revisions "$package" | with_upstream_version)
    revision=$(echo "$offered" | awk -v version="$version" '$1 == version { print $2 }')
    [ -n "$revision" ] ||
        fail "no repository of this node offers $package $version; they offer: $(echo "$offered" | cut -d ' ' -f 1 | sort -urV | one_line 200)" \
            "plan with one of those versions, or publish this one (a mirror may lag behind)"
    if [ "$family" = apt ]; then
        revision=$(echo "$revision" | head -n 1)
        refuse_other_changes "$package=$revision"
        (cd "$run_sandbox/archives" && apt_get download "$package=$revision") ||
            fail "cannot download $package $revision" "$fix_package_error"
        archive=$(find "$run_sandbox/archives" -maxdepth 1 -name '*.deb')
    elif [ "$(installed_upstream_version "$package")" = "$version" ]; then
        redownload_to "$run_sandbox/packages" "$package=$(installed_revision "$package")" ||
            fail "cannot download $package" "$fix_package_error"
        archive=$(find "$run_sandbox/packages" -name '*.rpm')
    else
        revision=$(echo "$revision" | rpm_newest)
        download_packages "$package=$revision"
        archive=$(package_file "$package=$revision")
    fi
}

# Install `archive` without a network, and keep the holds. Returns 1 after it has reported a failure.
install_package() (
    # This can replace config.toml and restart containerd too, so it needs the same protection as the installation.
    recover_transaction
    record_holds
    [ "$family" != apt ] || install_arguments="--reinstall $install_arguments"
    [ "$(installed_upstream_version "$package")" = "$version" ] || install_file "$archive"
    [ "$(installed_upstream_version "$package")" = "$version" ] ||
        fail "$family did not install $package $version" "read its output in $manager_output on this node, then apply again"
)
