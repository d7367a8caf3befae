# The functions of packages.sh for apt and dpkg: locks, holds, interrupted transactions and simulated installations.

include package-family packages

family=apt
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 APT_LISTCHANGES_FRONTEND=none
# the directory of the sandbox in use (apt-sandbox.sh); empty for the system's own sources and lists
sandbox=
# The arguments of every installation, simulated or real. They override apt's configuration, which may ask to install or remove
# other packages. --ignore-hold is for held dependencies: cri-tools and kubernetes-cni.
install_arguments='--no-install-recommends --no-install-suggests --no-auto-remove --ignore-hold --allow-change-held-packages install'

# Allow all later installations of this action to downgrade packages.
allow_downgrades() {
    install_arguments="--allow-downgrades $install_arguments"
}

# run_apt apt-get|apt-cache ARGUMENT…: run it in the sandbox. Installed packages, holds and preferences are always the system's.
run_apt() {
    local program="$1"
    shift
    if [ -n "$sandbox" ]; then
        # APT::Sandbox::User is root, because apt's own user cannot read the run's directory
        set -- -o "Dir::Etc::sourcelist=$sandbox/sources/sources.list" \
            -o "Dir::Etc::sourceparts=$sandbox/sources/sources.list.d" \
            -o "Dir::State::lists=$sandbox/lists" -o "Dir::Cache::archives=$sandbox/archives" \
            -o "Dir::Cache::pkgcache=$sandbox/pkgcache.bin" -o "Dir::Cache::srcpkgcache=$sandbox/srcpkgcache.bin" \
            -o APT::Sandbox::User=root -o APT::Keep-Downloaded-Packages=true "$@"
    fi
    # the default solver of apt 3.3 does not apply --ignore-hold to dependencies
    "$program" -o APT::Solver=internal "$@"
}

# apt_get ARGUMENT…: run apt-get with run_apt, wait for its locks, and save its output in the file $manager_output.
apt_get() {
    retry_while_locked run_apt apt-get -q -o Dpkg::Use-Pty=0 -o APT::Update::Error-Mode=any -o Acquire::Retries=3 \
        -o Acquire::http::Timeout=30 -o Acquire::https::Timeout=30 "$@"
}

# apt_install ARGUMENT…: run apt_get with `install_arguments`, without prompts, and keep changed configuration files.
apt_install() {
    # shellcheck disable=SC2086 # a list of words
    apt_get --assume-yes -o Dpkg::Options::=--force-confold $install_arguments "$@"
}

# Print apt's message about a lock that another process holds, or fail if there is none. DPkg::Lock::Timeout cannot replace this: it
# covers neither the lists, the archives nor apt-mark, and does not name the holder.
lock_holder() {
    grep -E 'Could not get lock|Unable to (lock|acquire)|lock (was|is) locked' "$manager_output" | sed 's/^E: //; q' | grep .
}

# Print the Kubernetes packages that are currently on hold. Installing a package clears its hold.
holds_to_restore() {
    # shellcheck disable=SC2086 # a list of words
    dpkg-query -W -f '${db:Status-Want} ${Package}\n' $kubernetes_packages 2>/dev/null | sed -n 's/^hold //p'
}

reapply_holds() {
    retry_while_locked apt-mark hold "$@"
}

after_switch() { :; }

# Print the packages that dpkg has left half installed or unconfigured. Pending triggers do not count: the next transaction runs
# them.
broken_packages() {
    dpkg-query -W -f '${db:Status-Eflag} ${db:Status-Status} ${Package}\n' |
        grep -Ev '^ok (installed|config-files|not-installed|triggers-pending|triggers-awaited) ' | cut -d ' ' -f 3
}

# Succeed if no package is broken, and dpkg's journal has no entries that are missing from its database.
dpkg_is_consistent() {
    [ -z "$(broken_packages)" ] && ! ls /var/lib/dpkg/updates/[0-9]* >/dev/null 2>&1
}

# Wait until no other process holds apt's locks, or fail. Packages also look broken while another process installs them.
wait_for_locks() {
    retry_while_locked apt-get check
    if [ $? -eq 75 ]; then # the wait has timed out
        fail "another process is changing packages" "let it finish (usually unattended-upgrades), then apply again"
    fi
}

# Repair dpkg's state if an installation by this run was interrupted. The file `transaction` lists the packages of that
# installation. Fails if any other package is broken.
recover_transaction() {
    local broken package
    if dpkg_is_consistent; then
        return 0
    fi
    wait_for_locks
    if dpkg_is_consistent; then
        return 0
    fi
    broken=$(broken_packages)
    [ -e "$UPGRADE_CP_KEEP/transaction" ] || fail_for_broken_dpkg
    for package in $broken; do
        grep -Fxq "$package" "$UPGRADE_CP_KEEP/transaction" || fail_for_broken_dpkg
    done
    info "an earlier attempt was interrupted: repairing dpkg's state"
    # only merges dpkg's journal into its database
    retry_while_locked dpkg --set-selections || fail_for_broken_dpkg
    for package in $broken; do
        # a half-unpacked package cannot be configured; the installation unpacks it again
        dpkg --force-confold --configure "$package" </dev/null 2>&1 || true
    done
    [ -n "$(broken_packages)" ] || rm -f "$UPGRADE_CP_KEEP/transaction"
}

fail_for_broken_dpkg() {
    dpkg --audit
    fail "dpkg was interrupted on this node before this run" \
        "repair it by hand (dpkg --audit, dpkg --configure -a), then apply again"
}

# installed_revision PACKAGE: print its full version, such as 1.35.4-1.1, or nothing if it is missing or broken.
installed_revision() {
    dpkg-query -W -f '${db:Status-Eflag} ${db:Status-Status} ${Version}\n' "$1" 2>/dev/null | sed -n 's/^ok installed //p'
}

# offered_revisions PACKAGE: print the revisions in apt's lists, newest first. madison prints `PACKAGE | REVISION | SOURCE`.
offered_revisions() {
    run_apt apt-cache madison "$1" </dev/null | sed 's/ //g' | cut -d '|' -f 2
}

# search_revision PACKAGE VERSION: set `revision` to the newest one that is offered for this version (1.35.4), or to nothing.
search_revision() {
    revision=$(offered_revisions "$1" | grep -m 1 "^$2-")
    if [ -n "$revision" ] || [ -n "$sandbox" ]; then
        return 0
    fi
    # the system's lists may be outdated, or those of another minor
    require_source "$(minor_of "$2")"
    update_index "$source_minor"
    revision=$(offered_revisions "$1" | grep -m 1 "^$2-")
}

# update_index v1.N: download only the index of that minor, because other sources in the same file may be broken. Without a source
# that has a minor, download all indexes.
update_index() {
    local entries="$UPGRADE_CP_KEEP/index.${source_file##*.}"
    info "fetching the package index${source_file:+ of $source_file for $1}"
    if [ -z "$source_file" ]; then
        retry_while_locked run_apt apt-get -q update
        return
    fi
    kubernetes_entries "$1" <"$source_file" >"$entries" || fail_to_write "$entries"
    if ! apt_get update -o "Dir::Etc::sourcelist=$entries" -o Dir::Etc::sourceparts=- -o APT::Get::List-Cleanup=0; then
        if grep -Eq 'EXPKEYSIG|Expired on' "$manager_output"; then
            fail "the repository's signing key has expired on this node" \
                "make a new plan, which either includes the step refresh-repository-key or explains why the key cannot be refreshed"
        fi
        fail "apt-get update of $source_file failed for $1" "$fix_repository"
    fi
}

# other_changes PACKAGE=REVISION…: read the output of `apt-get --simulate`, and print what it changes besides these packages and
# their Kubernetes dependencies. A package may also be the path of its file. Input lines start with `Inst NAME`, `Remv NAME` or
# `Purg NAME`.
other_changes() {
    local allowed=' cri-tools kubernetes-cni ' package verb
    for package; do
        package=${package##*/}
        # shellcheck disable=SC2031 # shellcheck takes the `_` of the pattern for a variable
        allowed="$allowed${package%%[=_]*} "
    done
    while read -r verb package _; do
        case $verb in
            Inst) case $allowed in *" $package "*) ;; *) printf '%s ' "$package" ;; esac ;;
            Remv | Purg) printf 'removal of %s ' "$package" ;;
        esac
    done
}

# refuse_other_changes PACKAGE=REVISION…: fail if apt cannot install these, or would change other packages too.
refuse_other_changes() {
    local others attempt
    for attempt in first second; do
        others=
        if apt_install --simulate "$@"; then
            others=$(other_changes "$@" <"$manager_output")
            [ -n "$others" ] || return 0
        fi
        # a simulation takes no locks, so it may have seen the middle of another transaction
        if [ "$attempt" = first ]; then
            wait_for_locks
        fi
    done
    [ -n "$others" ] || fail "apt cannot resolve the dependencies of $*" "$fix_package_error"
    fail "this would also change other packages: $others" "install, upgrade or remove those by hand on this node, then apply again"
}

# install_only PACKAGE=REVISION…: install these packages, or fail if that would change others too.
install_only() {
    info "installing $*"
    refuse_other_changes "$@"
    # `recover_transaction` repairs these packages and their dependencies
    sed -En 's/^(Inst|Conf) ([^ :]+).*/\2/p' "$manager_output" | sort -u | save_state transaction || exit 1
    apt_install "$@" || fail "apt-get install failed" "$fix_package_error"
    rm -f "$UPGRADE_CP_KEEP/transaction"
}
