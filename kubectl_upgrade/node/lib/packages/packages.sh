# What is the same for every package manager: locks, holds, and finding one exact version. The manager's own library
# (apt-sandbox.sh, dnf.sh or zypper.sh) sets `family` and defines:
#   lock_holder                       print who holds a lock, according to $manager_output; return 1 if nobody does
#   holds_to_restore                  print the holds that an installation clears
#   reapply_holds PACKAGE…            restore these holds
#   recover_transaction               finish this run's interrupted transaction; fail if someone else's was interrupted
#   installed_revision PACKAGE        print it (1.35.4-1.1), unless the package is missing or broken
#   all_downloaded PACKAGE=REVISION…  can these be installed offline? If so, the next installation is offline
#   search_revision PACKAGE VERSION   set `revision` to the newest one that a repository offers, or to nothing
#   install_only PACKAGE=REVISION…    install these and nothing else
#   install_file FILE                 install a downloaded package, even if it is older
#   after_switch                      called after the source file was switched to another minor
#   unpack_binary PACKAGE REVISION    set `unpacked_dir` to a directory that has its usr/bin/PACKAGE
#   allow_downgrades                  allow downgrades from now on
# A VERSION is a Kubernetes version, such as 1.35.4, and a REVISION is the full version of a package, such as 1.35.4-1.1.

include kubelet-flags package-family suspension

# the file with the output of the last command that retry_while_locked ran
manager_output=$UPGRADE_CP_KEEP/packages.out
fix_package_error="fix the package manager's error above, then apply again"
fix_repository="make the repository reachable from this node, then apply again"
fix_missing_version="publish it in the repository (a mirror may lag behind), then apply again"
# `back` in a rollback, and empty in an upgrade
direction=
# the version for which all_fetched has succeeded
fetched_version=

# require_source v1.N: call find_source, or fail. If the source is retired or disabled, set `fix_repository` and
# `fix_missing_version` to advice that says so.
require_source() {
    local file
    find_source "$1" || fail "$source_error" "correct the package sources on this node, then apply again"
    if [ -z "$source_file" ] && file=$(retired_source); then
        fix_repository="$file names the retired Kubernetes repository: replace it with pkgs.k8s.io (see \`kubectl upgrade-cp explain guides/packages/the-retired-repositories\`), then plan again"
        fix_missing_version=$fix_repository
    elif [ -z "$source_file" ] && file=$(disabled_source); then
        fix_repository="the Kubernetes repository in $file is disabled: unless another one serves Kubernetes, set enabled=1 there, then plan again"
        fix_missing_version=$fix_repository
    fi
}

# set_direction [back]: only a rollback may downgrade packages.
set_direction() {
    direction=${1-}
    [ -n "$direction" ] || return 0
    check_argument DIRECTION "$direction" back
    allow_downgrades
}

# is_newer PACKAGE VERSION: is the installed package of a later Kubernetes version?
# The sed discards a revision of VERSION itself, which does not count as newer.
is_newer() {
    is_older "$2" "$(installed_revision "$1" | sed "s/^$2-.*//")"
}

# allow_replacing_unused_kubeadm VERSION: allow downgrades if the installed kubeadm is newer, as an aborted run may have left it.
allow_replacing_unused_kubeadm() {
    if is_newer kubeadm "$1"; then
        allow_downgrades
    fi
}

# allow_replacing_unused_kubelet VERSION: the same for a newer kubelet that was installed but never started. Fails if the running
# kubelet is newer than VERSION too, or if none is running. Does nothing in a rollback, which already allows downgrades.
allow_replacing_unused_kubelet() {
    local running
    if [ -n "$direction" ] || ! is_newer kubelet "$1"; then return 0; fi
    running=$(running_kubelet)
    if [ -z "$running" ] || is_older "Kubernetes v$1" "$running"; then
        fail "kubelet $(installed_revision kubelet) is installed and ${running:-no older one} runs: refusing to downgrade it to $1" \
            "find out why this node is newer than the plan, then plan again"
    fi
    allow_downgrades
}

# kubectl_needs_change VERSION: is kubectl a package that is older than this version or, in a rollback, newer?
kubectl_needs_change() {
    if [ -n "$direction" ]; then is_newer kubectl "$1"; else is_older "$(installed_revision kubectl)" "$1"; fi
}

# retry_while_locked COMMAND…: run a package manager, with its output in $manager_output. While another process holds one of
# its locks, retry for up to 300 s, or longer on a slow node, then return 75.
retry_while_locked() {
    local tries=0 holder
    while ! "$@" >"$manager_output" 2>&1 </dev/null; do
        tries=$((tries + 1))
        if ! holder=$(lock_holder); then
            tail -n 30 "$manager_output"
            return 1
        elif [ "$tries" -ge $((150 * SLOWNESS)) ]; then
            info "timed out after $((tries * 2)) s waiting for another package manager: $holder"
            return 75
        elif [ "$((tries % 15))" -eq 1 ]; then
            info "waiting for another package manager: $holder"
        fi
        sleep 2
    done
}

# minor_of VERSION: print v1.35 for 1.35.4-1.1.
minor_of() {
    echo "v$(expr "$1" : '\([0-9]*\.[0-9]*\)')"
}

# Record the holds before the first change, and restore them on exit. If this action is killed, systemd does that, or else the next
# attempt, which keeps the record.
record_holds() {
    take_over_suspension holds
    [ -e "$UPGRADE_CP_KEEP/holds" ] || holds_to_restore | save_state holds || exit 1
    on_exit 'restore_holds && end_suspension holds'
    [ ! -s "$UPGRADE_CP_KEEP/holds" ] || begin_suspension holds restore_holds 2>/dev/null || true
}

# Restore those holds in the record of record_holds that are no longer in effect, and then delete the record.
restore_holds() {
    local lost
    [ -e "$UPGRADE_CP_KEEP/holds" ] || return 0
    lost=$(holds_to_restore | grep -Fxv -f - "$UPGRADE_CP_KEEP/holds" | tr '\n' ' ')
    # shellcheck disable=SC2086 # a list of words
    [ -z "$lost" ] || reapply_holds $lost || fail "cannot restore the hold on $lost" "put these packages on hold again on this node"
    rm -f "$UPGRADE_CP_KEEP/holds"
}

# all_fetched VERSION: has fetch-packages downloaded everything for it? The answer is cached, because the query is slow.
all_fetched() {
    [ "$fetched_version" != "$1" ] || return 0
    # shellcheck disable=SC2046 # a list of words
    [ "$(cat "$UPGRADE_CP_KEEP/fetched-version" 2>/dev/null)" = "$1" ] &&
        all_downloaded $(cat "$UPGRADE_CP_KEEP/fetched") && fetched_version=$1
}

# find_revision PACKAGE VERSION: set `revision` to the downloaded one, or else to what a repository offers.
find_revision() {
    revision=$(sed -n "s/^$1=\($2-.*\)/\1/p" "$UPGRADE_CP_KEEP/fetched" 2>/dev/null)
    if [ -n "$revision" ] && all_fetched "$2"; then
        info "$1 $revision is already downloaded"
    else
        search_revision "$1" "$2"
    fi
}

# require_revision PACKAGE VERSION [WHERE]: like find_revision, but fail if there is none.
require_revision() {
    find_revision "$1" "$2"
    [ -n "$revision" ] || fail "no repository of this node offers $1 $2${3:+: $3}" "$fix_missing_version"
}

# check_kubelet_flags REVISION [FILE]: fail unless this kubelet accepts every flag that the node starts it with, except those in FILE.
# The unpacked binary is reused until the next boot only: it is not flushed to disk, because etcd would have to wait for that.
check_kubelet_flags() {
    local binary code
    binary=$UPGRADE_CP_KEEP/kubelet-$1-$(cat /proc/sys/kernel/random/boot_id)
    if [ ! -e "$binary" ]; then
        unpack_binary kubelet "$1"
        { mv "$unpacked_dir/usr/bin/kubelet" "$binary" && rm -rf "$unpacked_dir"; } || exit 1
    fi
    kubelet_accepts_flags "$binary" "${2-}"
    code=$?
    if [ "$code" != 0 ]; then
        rm -f "$binary" # it may be damaged
        fail_for_kubelet_flags "$1" "$code"
    fi
}
