# A sandbox for apt in the run's directory: its own lists and archives, and a copy of the system's sources in which Kubernetes
# has the wanted minor. Downloading there changes nothing on the system, and the packages are installed later without a network.
# This file and apt.sh together define the functions that packages.sh and fetch-packages.sh list. Two variables name a sandbox:
#   run_sandbox  the directory in which this file builds it, whether or not it is in use
#   sandbox      the directory that apt commands use (run_apt in apt.sh); empty for the system's own sources and lists
# So `sandbox=$run_sandbox` switches the following apt commands to the sandbox, and `sandbox=` switches them back. A sandbox has
# sources/, lists/ and archives/, in place of /etc/apt, /var/lib/apt/lists and /var/cache/apt/archives.
# A REVISION is the full version of a package, such as 1.35.4-1.1. $manager_output is a file with the output of the last apt_get
# or apt_install.

include apt apt-keyrings apt-repository openpgp package-family packages require-space uploaded-key uploads

run_sandbox=$UPGRADE_CP_KEEP/apt

# create_sandbox v1.N: build the sandbox for this minor, download its index, and set `sandbox` so that later commands use it. Only
# the copy of `source_file`, the node's source for Kubernetes (require_source finds it), is switched to that minor.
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
        # Delete the copied lists of this minor, so that they are downloaded again. apt_uris prints `'URL' PREFIX_InRelease SIZE`,
        # and the names of all lists of that repository start with the same prefix.
        for file in $(apt_uris "$switched" | grep "[^0-9.]${1#v}[-_/]" | sed -n "s/^'[^']*' \([^ ]*\)InRelease .*/\1/p"); do
            find "$run_sandbox/lists" -maxdepth 1 -type f -name "$file*" -delete
        done
    fi
    sandbox=$run_sandbox
    update_index "$1"
}

# _use_uploaded_repository v1.N: make the repository that was uploaded to this node the sandbox's only source, and set `sandbox`.
# Its URL has the scheme `copy:`, because apt does not put packages from a `file:` URL into archives/.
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

# download_if_space EXTRA_BYTES WHAT PACKAGE=REVISION…: download the packages, or fail if the disk lacks space for them plus
# EXTRA_BYTES. WHAT names them in error messages. --print-uris prints `'URL' FILE BYTES CHECKSUM` for each file to download.
download_if_space() {
    local extra="$1" what="$2"
    shift 2
    apt_install --print-uris "$@" || fail "apt cannot determine what to download" "$fix_package_error"
    require_free_space "$UPGRADE_CP_KEEP" $((extra + $(grep "^'" "$manager_output" | cut -d ' ' -f 3 | sum_lines))) "to download $what"
    apt_install --download-only "$@" || fail "cannot download $what" "$fix_package_error"
}

# download_packages PACKAGE=REVISION…: download them. Fails if installing them would change other packages, or if the disk lacks
# space to download and unpack them.
download_packages() {
    refuse_other_changes "$@"
    download_if_space "$(unpacked_bytes "$@")" "$*" "$@"
}

# all_downloaded PACKAGE=REVISION…: succeed if apt can install these from the sandbox without downloading anything. Sets `sandbox`
# to the run's sandbox if so, and otherwise clears it.
all_downloaded() {
    sandbox=$run_sandbox
    if [ "$#" -eq 0 ] || { apt_install --print-uris "$@" && ! grep -q "^'" "$manager_output"; }; then
        return 0
    fi
    sandbox=
    return 1
}

# unpacked_bytes PACKAGE=REVISION…: print their total installed size in bytes. apt reports it in KiB.
unpacked_bytes() {
    echo $(($(run_apt apt-cache show "$@" </dev/null | sed -n 's/^Installed-Size://p' | sum_lines) * 1024))
}

# kubelet_file REVISION: print the path that this kubelet's package has in the sandbox once it is downloaded.
kubelet_file() {
    echo "$run_sandbox/archives/kubelet_$1_$(dpkg --print-architecture).deb"
}

# download_installed REVISION: download the package of the installed kubelet, which has this revision, to the current directory.
# Returns 1 if no source offers it. Call it in a subshell, because it changes `sandbox` and `run_sandbox`. It tries, in this
# order:
#   1. the system's own lists
#   2. the run's sandbox, which has the revision if this is a patch upgrade
#   3. a new sandbox in ./sandbox for the kubelet's own minor, because the first two may both serve the next minor
# If packages were uploaded to the node, it tries only the third.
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

# install_file FILE: install a downloaded .deb, even if it is older than the installed package. Sets `sandbox` to the run's
# sandbox, which later commands then use.
install_file() {
    sandbox=$run_sandbox
    install_only --allow-downgrades "$1"
}

# unpack_binary PACKAGE REVISION: download the package and extract its binary without installing it. Sets `unpacked_dir` to a
# directory that contains usr/bin/PACKAGE.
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
