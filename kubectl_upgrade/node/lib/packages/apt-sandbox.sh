# A sandbox for apt in the run's directory: its own lists and archives, and a copy of the system's sources in which Kubernetes
# has the wanted minor. Downloading there changes nothing on the system, and the packages are installed later without a network.

include apt apt-keyrings apt-repository openpgp package-family packages require-space uploaded-key uploads

run_sandbox=$UPGRADE_CP_KEEP/apt

# Sets `sandbox` to the run's sandbox, which later commands then use.
create_sandbox() {
    local file copy switched=''
    require_source "$1"
    make_empty_directory "$run_sandbox/sources"
    mkdir "$run_sandbox/sources/sources.list.d" || fail_to_write "$run_sandbox"
    if uses_uploads; then
        _use_uploaded_repository "$1"
        return
    fi
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.list /etc/apt/sources.list.d/*.sources; do
        [ -e "$file" ] || continue
        copy=$run_sandbox/sources/${file#/etc/apt/}
        if [ "$file" = "$source_file" ]; then
            switched=$copy
            with_minor "$1" <"$file" >"$copy"
        else
            cp -L "$file" "$copy"
        fi || fail_to_write "$copy"
    done
    copy_system_lists
    if [ -n "$switched" ]; then
        urls_in "$switched" | grep -q " $1\$" ||
            fail "$source_file cannot be switched to $1" "correct the URLs in that file, then apply again"
        # the index of Kubernetes is always downloaded again
        for file in $(apt_uris "$switched" | grep "[^0-9.]${1#v}[-_/]" | sed -n "s/^'[^']*' \([^ ]*\)InRelease .*/\1/p"); do
            find "$run_sandbox/lists" -maxdepth 1 -type f -name "$file*" -delete
        done
    fi
    sandbox=$run_sandbox
    update_index "$1"
}

# _use_uploaded_repository v1.N: make it the only source, and set `sandbox`. With `file:`, apt would not cache the packages.
_use_uploaded_repository() {
    local key="$run_sandbox/sources/key.asc" keyrings file
    keyrings=$(kubernetes_keyrings)
    for file in $keyrings; do read_keyring "$file"; done |
        trust_uploaded_key "$uploads/deb/$1/Release.key" "$key" "add it to $(echo "$keyrings" | head -n 1)" || exit 1
    make_empty_directory "$run_sandbox/lists"
    mkdir -p "$run_sandbox/lists/partial" "$run_sandbox/archives/partial" || fail_to_write "$run_sandbox"
    echo "deb [signed-by=$key] copy:$uploads/deb/$1 /" >"$run_sandbox/sources/sources.list" || fail_to_write "$run_sandbox"
    sandbox=$run_sandbox
    apt_get update -o Acquire::Languages=none || fail "apt rejects the uploaded repository of $1" "$fix_package_error"
}

# Copy the system's package lists into the sandbox, as hard links where possible.
copy_system_lists() {
    local list
    mkdir -p "$run_sandbox/lists/partial" "$run_sandbox/archives/partial" || fail_to_write "$run_sandbox"
    find "$run_sandbox/lists" -type f -delete
    for list in /var/lib/apt/lists/*; do
        [ -f "$list" ] || continue
        case ${list##*/} in
            lock) continue ;;
            # apt-get update can write to these, which would reach the system's own file through a link
            *Release | *Release.gpg) ;;
            *) cp -al "$list" "$run_sandbox/lists/" 2>/dev/null && continue ;;
        esac
        cp -a "$list" "$run_sandbox/lists/" || fail "cannot copy $list" "$fix_disk_space"
    done
}

# download_if_space EXTRA_BYTES WHAT PACKAGE=REVISION…: fail unless the disk has space for the download and EXTRA_BYTES.
download_if_space() {
    local extra="$1" what="$2"
    shift 2
    apt_install --print-uris "$@" || fail "apt cannot determine what to download" "$fix_package_error"
    require_free_space "$UPGRADE_CP_KEEP" $((extra + $(grep "^'" "$manager_output" | cut -d ' ' -f 3 | sum_lines))) "to download $what"
    apt_install --download-only "$@" || fail "cannot download $what" "$fix_package_error"
}

download_packages() {
    refuse_other_changes "$@"
    download_if_space "$(unpacked_bytes "$@")" "$*" "$@"
}

# Sets `sandbox` to the run's sandbox if the packages are there, and otherwise to nothing.
all_downloaded() {
    sandbox=$run_sandbox
    if [ "$#" -eq 0 ] || { apt_install --print-uris "$@" && ! grep -q "^'" "$manager_output"; }; then
        return 0
    fi
    sandbox=
    return 1
}

unpacked_bytes() {
    echo $(($(run_apt apt-cache show "$@" </dev/null | sed -n 's/^Installed-Size://p' | sum_lines) * 1024))
}

kubelet_file() {
    echo "$run_sandbox/archives/kubelet_$1_$(dpkg --print-architecture).deb"
}

# Try the system's lists, then the run's, which have the revision in a patch upgrade. Both may be of the next minor, so the last
# resort is a sandbox for the kubelet's own minor in the current directory. Call it in a subshell.
download_installed() {
    for sandbox in '' "$run_sandbox" "$PWD/sandbox"; do
        if [ "$sandbox" = "$PWD/sandbox" ]; then
            run_sandbox=$sandbox
            [ -n "$source_file" ] || uses_uploads || return 1
            (create_sandbox "$(minor_of "$1")") >/dev/null || return 1
        elif uses_uploads; then
            continue
        fi
        if offered_revisions kubelet | grep -Fxq "$1"; then
            apt_get download "kubelet=$1"
            return
        fi
    done
    return 1
}

# Sets `sandbox` to the run's sandbox, which later commands then use.
install_file() {
    sandbox=$run_sandbox
    install_only --allow-downgrades "$1"
}

unpack_binary() {
    local deb
    unpacked_dir=$UPGRADE_CP_KEEP/$1-new
    make_empty_directory "$unpacked_dir"
    apt_install --download-only "$1=$2" || fail "cannot download $1 $2" "$fix_package_error"
    deb=${sandbox:-/var/cache/apt}/archives/$1_$2_$(dpkg --print-architecture).deb
    if [ ! -e "$deb" ]; then # apt does not cache packages of a file: repository
        (cd "$unpacked_dir" && apt_get download "$1=$2") || fail "cannot download $1 $2" "$fix_package_error"
        deb=$(find "$unpacked_dir" -name '*.deb')
    fi
    dpkg-deb --fsys-tarfile "$deb" | tar -x -C "$unpacked_dir" --wildcards "*usr/bin/$1" || fail "cannot unpack $deb" "$fix_disk_space"
}
