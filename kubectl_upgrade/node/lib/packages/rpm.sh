# The functions of packages.sh for nodes with rpm. Packages and their dependencies are downloaded to the run's directory and
# installed with all repositories disabled, so no other package changes and no exclude or version lock applies.
# dnf.sh and zypper.sh define these functions, which use the repositories in $sandbox, or the system's if that is empty:
#   run_manager ARGUMENT…                      run dnf or zypper, with its output in $manager_output
#   refresh_index
#   offered_revisions PACKAGE
#   download_to DIRECTORY PACKAGE=REVISION…    download and verify these and their missing dependencies
#   redownload_to DIRECTORY PACKAGE=REVISION   the same for an installed package
#   install_offline FILE…                      also downgrades; all repositories are disabled
#   accept_keys REPOSITORY…                    refresh the system's index of these repositories, and accept their keys
# A REVISION is a package's VERSION-RELEASE, such as 1.35.4-150500.1.1. A sandbox is a directory with its own repos/ and cache/.

include packages rpm-key rpm-versions file-locks package-family rpm-repository require-space uploaded-key uploads

# `run_sandbox` is where the run's sandbox and the downloaded packages are. `sandbox` is the one that commands currently use.
run_sandbox=$UPGRADE_CP_KEEP/rpm
sandbox=
# `yes` once create_sandbox has downloaded an index
indexed=
# a prefix for dnf and zypper, such as `timeout 60`
time_limit=
# dnf and zypper do not report how much they will write
estimated_bytes=$((200 << 20))

# There is nothing to do, because download_to and install_offline always accept older packages.
allow_downgrades() { :; }

# Print who holds the lock of rpm's database. dnf and zypper neither wait for it nor name its holder.
rpm_lock_holder() {
    local pid program
    # shellcheck disable=SC2086 # a list of files
    pid=$(lock_holders $rpm_locks | sed -n '1s/ .*//p')
    [ -n "$pid" ] && read -r program 2>/dev/null <"/proc/$pid/comm" && echo "rpm's database is locked by pid $pid ($program)"
}

lock_holder() {
    local message program
    rpm_lock_holder && return
    message=$(grep -Ei -m 1 'locked by .*[0-9]|transaction lock' "$manager_output") || return 1
    # dnf prints only the pid
    read -r program 2>/dev/null <"/proc/${message##* }/comm" && message="$message ($program)"
    echo "$message"
}

rpm_is_idle() {
    ! rpm_lock_holder
}

# installed_revision PACKAGE: print its revision, or nothing if it is missing or an interrupted transaction has left two versions.
installed_revision() {
    local revisions
    revisions=$(rpm -q --qf '%{VERSION}-%{RELEASE}\n' "$1" 2>/dev/null) || return 0
    [ "$(printf '%s\n' "$revisions" | wc -l)" -gt 1 ] || printf '%s\n' "$revisions"
}

# query_files FORMAT FILE…: print this --queryformat for each .rpm file.
query_files() {
    rpm -qp --nosignature --qf "$@" 2>/dev/null
}

# Finish an interrupted transaction, which leaves both the old and the new package in rpm's database, by removing the one that was
# installed first. Fails if the file `transaction` does not list the package, because then this run did not start it.
# shellcheck disable=SC2086 # lists of words
recover_transaction() {
    local names package name outdated
    retry_while_locked rpm_is_idle
    [ $? -ne 75 ] || fail "another process is changing packages" "let it finish, then apply again"
    names=$({ printf '%s\n' $kubernetes_packages && cat "$UPGRADE_CP_KEEP/transaction" 2>/dev/null; } | sort -u)
    for package in $(rpm -q --qf '%{NAME}.%{ARCH}\n' $names 2>/dev/null | grep -v ' ' | sort | uniq -d); do
        # kernels are installed side by side
        if rpm -q --provides "$package" | grep -Eq '^(installonlypkg|multiversion)\('; then
            continue
        fi
        name=${package%.*}
        grep -Fxqs "$name" "$UPGRADE_CP_KEEP/transaction" ||
            fail "an installation of $name was interrupted on this node before this run: rpm lists two versions of it" \
                "remove the older one by hand (rpm -q $name; rpm -e $name-VERSION), then apply again"
        outdated=$(rpm -q --qf '%{INSTALLTIME} %{NAME}-%{VERSION}-%{RELEASE}.%{ARCH}\n' "$package" | sort -n | sed 's/^[^ ]* //; $d')
        info "an earlier attempt was interrupted: removing the old package $outdated"
        # rpm keeps files that the new package also owns
        retry_while_locked rpm -e --nodeps $outdated || fail "cannot remove $outdated" "$fix_package_error"
    done
}

# write_sandbox_source SANDBOX v1.N: write SANDBOX/repos/kubernetes.repo for this minor, from the uploaded repository if there is
# one, and otherwise from the node's own source.
write_sandbox_source() {
    mkdir -p "$1/repos" "$run_sandbox/keys" || fail_to_write "$1"
    if uses_uploads; then
        _write_uploaded_source "$1" "$uploads/rpm/$2"
        return
    fi
    kubernetes_entries "$2" <"$source_file" >"$1/repos/kubernetes.repo"
    [ -s "$1/repos/kubernetes.repo" ] || fail "$source_file cannot be switched to $2" "correct the URLs in that file, then apply again"
    choose_keys "$1" "$2"
}

# _write_uploaded_source SANDBOX DIRECTORY: write the .repo file and the key for the uploaded repository in this directory.
_write_uploaded_source() {
    keys_if_kubelet_is_signed | trust_uploaded_key "$2/repodata/repomd.xml.key" "$1/key.asc" "import it with \`rpm --import\`" || exit 1
    rm -rf "$1/cache"
    printf '%s\n' '[kubernetes]' name=Kubernetes "baseurl=file://$2" gpgcheck=1 repo_gpgcheck=1 "gpgkey=file://$1/key.asc" \
        >"$1/repos/kubernetes.repo" || fail_to_write "$1/repos"
}

# create_sandbox v1.N: build the run's sandbox for this minor, and download its index. Sets `sandbox` to it, or to nothing if no
# repository has a Kubernetes minor in its URL: then the system's repositories are used.
create_sandbox() {
    require_source "$1"
    mkdir -p "$run_sandbox/packages" || fail_to_write "$run_sandbox"
    sandbox=
    if [ -n "$source_file" ] || uses_uploads; then
        make_empty_directory "$run_sandbox/keys"
        write_sandbox_source "$run_sandbox" "$1"
        update_imported_keys
        sandbox=$run_sandbox
    fi
    if uses_uploads; then
        refresh_index || fail "$family rejects the uploaded repository of $1" "$fix_package_error"
    else
        info "fetching the package index of ${source_file:-every repository}${source_file:+ for $1}"
        refresh_index ||
            fail "cannot download the index of ${source_url:-a repository}${source_url:+${1#v}}" "${fix_download:-$fix_repository}"
    fi
    indexed=yes
}

# search_revision PACKAGE VERSION: set `revision` to the newest one that is offered for this version (1.35.4), or to nothing.
search_revision() {
    [ -n "$indexed" ] || create_sandbox "$(minor_of "$2")"
    revision=$(offered_revisions "$1" | grep "^$2-" | rpm_newest)
}

# package_file PACKAGE=REVISION: print the path of the downloaded rpm.
package_file() {
    echo "$run_sandbox/packages/${1%%=*}-${1#*=}.$(uname -m).rpm"
}

kubelet_file() {
    package_file "kubelet=$1"
}

all_downloaded() {
    local spec
    for spec; do
        [ -e "$(package_file "$spec")" ] || return 1
    done
}

# download_packages PACKAGE=REVISION…: download these and their dependencies, and fail if other packages would change too. Only
# then are the files moved to the paths of package_file, so a file there is complete and accepted.
download_packages() {
    local new="$run_sandbox/new" files others file
    require_free_space "$UPGRADE_CP_KEEP" "$estimated_bytes" "to download $*"
    make_empty_directory "$new"
    download_to "$new" "$@" || fail "cannot download $*" "${fix_download:-$fix_package_error}"
    files=$(find "$new" -name '*.rpm')
    others=$(other_changes "$files" "$@")
    [ -z "$others" ] || fail "this would also change other packages: $others" \
        "install or upgrade those by hand on this node, then apply again"
    for file in $files; do
        { flush "$file" && mv "$file" "$(package_file "$(query_files '%{NAME}=%{VERSION}-%{RELEASE}' "$file")")"; } ||
            fail_to_write "$run_sandbox/packages"
    done
    rm -r "$new"
}

# other_changes FILES PACKAGE=REVISION…: print the packages that these files would add or replace, besides the named ones and
# their Kubernetes dependencies.
# shellcheck disable=SC2046,SC2086 # lists of words
other_changes() {
    local files="$1" name
    shift
    {
        query_files '%{NAME}\n' $files
        rpm -q --qf '%{NAME}\n' $(query_files '[%{OBSOLETENAME}\n]' $files) | grep -v ' '
    } 2>/dev/null | sort -u | while read -r name; do
        case " $* cri-tools= kubernetes-cni= " in *" $name="*) ;; *) printf '%s ' "$name" ;; esac
    done
}

unpacked_bytes() {
    local spec
    for spec; do query_files '%{SIZE}\n' "$(package_file "$spec")"; done | sum_lines
}

# download_installed REVISION: download the package of the installed kubelet, which has this revision, to the current directory.
# If a sandbox is in use, sets `sandbox` to another one, for the minor of that kubelet.
download_installed() {
    if uses_uploads && [ ! -e "$uploads/rpm/$(minor_of "$1")/repodata/repomd.xml" ]; then
        return 1
    fi
    mkdir here
    if [ -n "$sandbox" ]; then
        sandbox=$run_sandbox/before
        write_sandbox_source "$sandbox" "$(minor_of "$1")"
    fi
    redownload_to "$PWD/here" "kubelet=$1" || return 1
    find here -name '*.rpm' -exec mv '{}' "$(basename "$(kubelet_file "$1")")" ';'
}

# unpack_binary PACKAGE REVISION: extract the package's binary without installing it. Sets `unpacked_dir` to a directory that
# contains usr/bin/PACKAGE.
unpack_binary() {
    all_downloaded "$1=$2" || download_packages "$1=$2"
    unpacked_dir=$UPGRADE_CP_KEEP/$1-new
    make_empty_directory "$unpacked_dir"
    rpm2cpio "$(package_file "$1=$2")" | (cd "$unpacked_dir" && cpio --quiet -id "./usr/bin/$1") && [ -e "$unpacked_dir/usr/bin/$1" ] ||
        fail "cannot unpack $(package_file "$1=$2")" "$fix_disk_space"
}

# dependency_files FILE…: print the newest downloaded rpm of cri-tools and of kubernetes-cni, unless the node has that version or a
# newer one. Pods depend on kubernetes-cni, so it waits for a package that requires it: kubeadm is installed before the drain.
dependency_files() {
    local package newest cni
    cni=$(query_files '[%{REQUIRENAME}\n]' "$@" | grep -Fx -m 1 kubernetes-cni)
    for package in cri-tools $cni; do
        newest=$(query_files '%{VERSION}-%{RELEASE}\n' "$run_sandbox/packages/$package"-*.rpm | rpm_newest)
        if [ -n "$newest" ]; then
            has_at_least "$package" "$newest" || package_file "$package=$newest"
        fi
    done
}

# install_only PACKAGE=REVISION…: download these if necessary, install them with their Kubernetes dependencies, and verify the
# result.
install_only() {
    local spec current files
    info "installing $*"
    all_downloaded "$@" || download_packages "$@"
    files=$(for spec; do package_file "$spec"; done)
    # shellcheck disable=SC2046,SC2086 # lists of words
    install_file $(dependency_files $files) $files
    # dnf and zypper can exit with 0 without installing anything
    for spec; do
        current=$(installed_revision "${spec%%=*}")
        [ "$current" = "${spec#*=}" ] || fail "$family reported success, but ${spec%%=*} is at ${current:-no version}, not ${spec#*=}" \
            "read its output in $manager_output on this node, fix the cause, then apply again"
    done
}

# install_file FILE…: install these .rpm files, and keep changed configuration files. The file `transaction` names the packages
# until their installation is complete.
install_file() {
    local names file
    names=$(query_files '%{NAME}\n' "$@")
    printf '%s\n' "$names" | save_state transaction || exit 1
    install_offline "$@" || fail "$family install failed" "$fix_package_error"
    # rpm renames a changed configuration file to .rpmsave, unless the package marks it noreplace
    # shellcheck disable=SC2086 # a list of words
    rpm -qc $names 2>/dev/null | while read -r file; do
        if [ -n "$(find "$file.rpmsave" -cnewer "$UPGRADE_CP_KEEP/transaction" 2>/dev/null)" ]; then
            mv "$file" "$file.rpmnew" && mv "$file.rpmsave" "$file" && info "kept $file; the package's version is $file.rpmnew"
        fi
    done
    rm -f "$UPGRADE_CP_KEEP/transaction"
}

# Refresh the index now, so that dnf and zypper do not ask the operator for the key later. The packages may have been downloaded
# long ago, so the repository need not be reachable. Clears `sandbox` to use the system's repositories, and limits that one
# command with `time_limit`.
after_switch() {
    local time_limit="timeout $((60 * SLOWNESS))"
    if uses_uploads; then
        return
    fi
    sandbox=
    [ -e "$run_sandbox/repos/kubernetes.repo" ] || write_sandbox_source "$run_sandbox" "$source_minor"
    # shellcheck disable=SC2046 # a list of words
    accept_keys $(sections_with "$source_url${source_minor#v}" <"$source_file" | sed -n 's/^\[\(.*\)\].*/\1/p') ||
        info "$family could not refresh the repository's index, and may ask you to accept its signing key next time"
}
