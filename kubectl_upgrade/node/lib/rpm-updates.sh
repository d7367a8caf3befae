# How updates.sh does it with dnf and zypper. The caller gives `ask_manager WORDS…`, which prints what dnf or zypper answers.
# Needs no network.

include rpm-repository package-family

rpm_listed() {
    local indexes
    indexes=$(find /var/cache/dnf /var/cache/libdnf5 /var/cache/zypp/raw -name repomd.xml 2>/dev/null)
    [ -n "$indexes" ] || return 0
    # shellcheck disable=SC2086 # a list of words
    echo "listed $(($(date +%s) - $(stat -c %Z $indexes | sort -n | tail -n 1)))"
    # shellcheck disable=SC2086 # a list of words
    [ "$1" = all ] || grep -qs 'type="updateinfo"' $indexes || echo "errata no"
}

# Print `newer NAME REVISION` for each installed package that has an update, also if it is on hold.
newer_packages() {
    local category newer patches
    if [ "$family" = dnf ]; then
        category=
        [ "$1" = all ] || category=--security
        # shellcheck disable=SC2086 # a word, or none
        ask_manager --cacheonly --quiet '--setopt=disable_excludes=all,*' repoquery --upgrades --latest-limit=1 $category \
            --queryformat 'newer %{name} %{version}-%{release}\n'
        return
    fi
    newer=$(ask_manager --no-refresh --xmlout list-updates --all) || return 1
    newer=$(printf '%s\n' "$newer" | sed 's/<update /\n&/g' |
        sed -n 's/^<update kind="package" name="\([^"]*\)" edition="\([^"]*\)".*/newer \1 \2/p')
    if [ "$1" = security ]; then
        patches=$(ask_manager --no-refresh --xmlout list-patches) || return 1
        patches=$(printf '%s\n' "$patches" | sed 's/<update /\n&/g' |
            sed -n 's/^<update kind="patch" name="\([^"]*\)".* status="needed" category="security".*/\1/p')
        [ -n "$patches" ] || return 0
        # a patch conflicts with the packages that it mends: `    libz1.x86_64 < 1.2.13-150500.4.3.1`
        # shellcheck disable=SC2086 # a list of words
        newer=$({
            ask_manager --no-refresh info --type patch $patches | sed -n 's/^ *\([^ ]*\)\.[^. ]* < .*/mended \1/p'
            printf '%s\n' "$newer"
        } | awk '$1 == "mended" { mended[$2] } $1 == "newer" && $2 in mended')
    fi
    printf '%s\n' "$newer"
}

# Print the newest installed revision, or `none`.
revision_before() {
    local before
    before=$(rpm -q --qf '%{VERSION}-%{RELEASE}\n' "$1" 2>/dev/null) || before=none
    printf '%s\n' "$before" | sort -V | tail -n 1
}

rpm_updates() {
    local newer held name new word
    newer=$(newer_packages "$1") || return 1
    # shellcheck disable=SC2086 # a list of words
    newer=$(printf '%s\n' "$newer" | sed -n 's/^newer //p' | sort -u | awk -v ours=" $ours " '!index(ours, " " $1 " ")')
    held=$(printf '%s\n' "$newer" | cut -d ' ' -f 1 | sed '/^$/d' | held_back)
    printf '%s\n' "$newer" | while read -r name new; do
        [ -n "$name" ] || continue
        word=update
        ! printf '%s\n' "$held" | grep -Fxq "$name" || word=held
        echo "$word $name $(revision_before "$name") $new"
    done
}
