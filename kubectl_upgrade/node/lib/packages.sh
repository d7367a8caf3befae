# What actions do alike with every package manager: holds, locks, one exact version.
# apt.sh, or rpm.sh with one of dnf.sh and zypper.sh, defines:
#   lock_holder                    who keeps a lock, from what the manager printed into `output`; 1 when nobody does
#   loosened_holds, hold_again PACKAGE…   holds that end with an installation, and how they are put back
#   recover                        finish what an attempt of ours began when the machine went down; stop at all else
#   installed PACKAGE              print its revision (1.35.4-1.1), nothing unless it is installed properly
#   all_downloaded PACKAGE=REVISION…     does the run's folder hold all that these need? They are installed from there then
#   search PACKAGE VERSION         set `revision` to the newest of that version that a repository offers, or to nothing
#   install_only PACKAGE=REVISION…  these and nothing else
#   source_switched                what there is to do when `source` serves another minor
#   unpack PACKAGE REVISION        set `aside` to a folder with usr/bin/PACKAGE of it
#   allow_older                    from now on, install also what is older than the installed one

# shellcheck disable=SC2034 # the package managers' files use it
read_manager="read the package manager's words above, put the cause right on this node, then apply again"

# direction WORD: `back` in a rollback, else empty. Only then may a package become older.
direction() {
    [ -z "$1" ] || argument DIRECTION "$1" back
    going=$1
    [ -z "$going" ] || allow_older
}

# is_newer PACKAGE VERSION: is the installed one newer than that?
is_newer() {
    there=$(installed "$1")
    case $there in "$2"-*) return 1 ;; esac
    older "$2" "$there"
}

# What a run has left that was given up may become older in any case: kubeadm, which runs only when a step calls it, and a
# kubelet that no restart has started.
replace_unused_kubeadm() {
    ! is_newer kubeadm "$1" || allow_older
}

replace_unused_kubelet() {
    local running
    if [ -n "$going" ] || ! is_newer kubelet "$1"; then return 0; fi
    running=$(running_kubelet)
    if [ -z "$running" ] || older "Kubernetes v$1" "$running"; then
        fail "kubelet $there is installed, and ${running:-no older one} runs: it does not become $1" \
            "see why this node is newer than the plan, then plan again"
    fi
    allow_older
}

# moves REVISION VERSION: should an installed package of this revision go to the version? Only if that is newer, or,
# when an upgrade is taken back, older.
moves() {
    if [ "$going" = back ]; then older "$2" "$1" && case $1 in "$2"-*) false ;; esac; else older "$1" "$2"; fi
}

# patiently COMMAND…: run a package manager's command. While another process holds one of its locks, try again for up to
# 300 s, then return 75.
patiently() {
    local tries holder
    output=$UPGRADE_CP_KEEP/packages.out
    tries=0
    while ! "$@" >"$output" 2>&1 </dev/null; do
        tries=$((tries + 1))
        if ! holder=$(lock_holder); then
            tail -n 30 "$output"
            return 1
        elif [ "$tries" -ge 150 ]; then
            say "Another package manager kept its lock for 300 s: $holder"
            return 75
        elif [ "$((tries % 15))" -eq 1 ]; then
            say "waiting for another package manager: $holder"
        fi
        sleep 2
    done
}

# minor_of VERSION: v1.35 of 1.35.4-1.1.
minor_of() {
    echo "v$(expr "$1" : '\([0-9]*\.[0-9]*\)')"
}

# Record the holds before the first change. A record that is there already was left by an attempt that died, and is
# right.
record_holds() {
    [ -e "$UPGRADE_CP_KEEP/holds" ] || loosened_holds | keep holds || exit 1
    trap 'restore_holds $?' EXIT
    trap 'exit 129' HUP
    trap 'exit 130' INT
    trap 'exit 143' TERM
}

restore_holds() {
    trap - EXIT
    put_holds_back
    exit "$1"
}

# Put back the holds on record, then delete the record.
put_holds_back() {
    local lost
    [ -e "$UPGRADE_CP_KEEP/holds" ] || return 0
    lost=$(loosened_holds | grep -Fxv -f - "$UPGRADE_CP_KEEP/holds" | tr '\n' ' ')
    # shellcheck disable=SC2086 # a list of words
    [ -z "$lost" ] || hold_again $lost ||
        fail "packages that were on hold are not any more: $lost" "put them on hold again on this node"
    rm -f "$UPGRADE_CP_KEEP/holds"
}

# fetched PACKAGE VERSION: print the revision of it that fetch-packages has brought.
fetched() {
    local spec
    [ -e "$UPGRADE_CP_KEEP/fetched" ] || return 0
    while read -r spec; do
        case $spec in "$1=$2"-*) echo "${spec#*=}" ;; esac
    done <"$UPGRADE_CP_KEEP/fetched"
}

# all_fetched VERSION: has fetch-packages brought all of it? Cached: the query is slow and cannot change during an
# action.
all_fetched() {
    [ "${all_here-}" != "$1" ] || return 0
    # shellcheck disable=SC2046 # a list of words
    [ "$(cat "$UPGRADE_CP_KEEP/fetched-version" 2>/dev/null)" = "$1" ] &&
        all_downloaded $(cat "$UPGRADE_CP_KEEP/fetched") && all_here=$1
}

# find_revision PACKAGE VERSION: set `revision` to what was fetched before, else to what a repository offers.
find_revision() {
    revision=$(fetched "$1" "$2")
    if [ -n "$revision" ] && all_fetched "$2"; then
        say "$1 $revision was fetched before"
    else
        search "$1" "$2"
    fi
}

must_find() {
    find_revision "$1" "$2"
    [ -n "$revision" ] || fail "no repository of this node offers $1 $2" \
        "publish it in the repository (a mirror may lag behind), then apply again"
}

# prove_flags REVISION [FILE]: fail unless this kubelet knows every flag that this node starts it with. Flags in FILE
# are not checked. The unpacked program stays in the run's folder, because it is asked again before its installation. It
# is used until the next reboot only: it is not synced to disk, as etcd would have to wait for that.
prove_flags() {
    local apart
    apart=$UPGRADE_CP_KEEP/kubelet-$1-$(cat /proc/sys/kernel/random/boot_id)
    if [ ! -e "$apart" ]; then
        unpack kubelet "$1"
        { mv "$aside/usr/bin/kubelet" "$apart" && rm -rf "$aside"; } || exit 1
    fi
    if ! flags_known "$apart" "${2-}"; then
        # it may be the file that is wrong
        rm -f "$apart"
        refuse_kubelet "$1"
    fi
}
