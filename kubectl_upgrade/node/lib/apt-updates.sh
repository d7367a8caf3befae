# How updates.sh does it with apt. The caller gives `aptly PROGRAM WORDS…`, which runs apt-get or apt-cache, and the folder
# `rules`. Needs no network.

include package-family

# No holds are broken, and nothing is removed.
upgrade_words='--no-install-recommends --no-install-suggests --no-auto-remove --with-new-pkgs upgrade'

# pins PACKAGES RELEASE PRIORITY…
pins() {
    local packages="$1" release
    shift
    printf '%s\n' "$@" | while read -r release && read -r priority; do
        printf 'Package: %s\nPin: release %s\nPin-Priority: %s\n\n' "$packages" "$release" "$priority"
    done
}

# The node's own files of preferences that apt reads.
preference_files() {
    local file
    for file in /etc/apt/preferences /etc/apt/preferences.d/*; do
        case ${file##*/} in *.pref) ;; *.*) continue ;; esac
        [ ! -f "$file" ] || echo "$file"
    done
}

# What apt reads before the node's own files of preferences.d. The first record that fits a version or a source counts.
preferences() {
    pins "$ours" a=now 100 '*' 50
    if [ "$1" = security ]; then
        # what the node never wants
        # shellcheck disable=SC2046 # a list of words
        awk -v RS= -v ORS='\n\n' '/(^|\n)Pin-Priority: *-/' $(preference_files) /dev/null
        pins '*' 'a=/-security$/' 500 a=now 100 '*' 50
    fi
    [ ! -e /etc/apt/preferences ] || cat /etc/apt/preferences
}

# Sets `rule`: options for apt-get and apt-cache.
make_rule() {
    preferences "$1" >"$rules/preferences" || return 1
    rule="-o Dir::Etc::preferences=$rules/preferences"
    case $1 in
        # it would win over all of these
        security) rule="$rule -o APT::Default-Release=" ;;
        # each machine would get another set
        all) rule="$rule -o APT::Get::Never-Include-Phased-Updates=true" ;;
    esac
}

apt_listed() {
    ls /var/lib/apt/lists/*Release >/dev/null 2>&1 || return 0
    echo "listed $(($(date +%s) - $(stat -c %Y /var/lib/apt/lists/partial)))"
    [ "$1" = all ] || grep -qs '^Suite: .*-security$' /var/lib/apt/lists/*Release || echo "errata no"
}

# what the node's apt.conf may set otherwise
plain_output='-o APT::Output-Version=0 -o APT::Get::Show-Upgraded=true'

# would_change WORDS…: print what apt-get would do, without its locks. A simulation takes four times as long.
would_change() {
    local said
    # shellcheck disable=SC2086 # a list of words
    said=$(aptly apt-get $plain_output --verbose-versions --print-uris --assume-yes -o Debug::NoLocking=true $rule "$@") || return 1
    printf '%s\n' "$said" | awk '
        /^[^ ]/ {
            word = ""
            if (/kept back:$/) word = "held"
            if (/will be upgraded:$/) word = "update"
            if (/NEW packages will be installed:$/) word = "new"
            if (/will be REMOVED:$/) word = "removes"
            next
        }
        { gsub(/[()]/, "") }
        word == "held" || word == "update" { print word, $1, $2, $4 }
        word == "new" { print "update", $1, "none", $2 }
        word == "removes" { print word, $1 }
    '
}

apt_updates() {
    local changes kept
    make_rule "$1" || return 1
    # shellcheck disable=SC2086 # a list of words
    changes=$(would_change $upgrade_words) || return 1
    kept=$(printf '%s\n' "$changes" | sed -n 's/^held \([^ ]*\) .*/\1/p')
    # shellcheck disable=SC2086 # a list of words
    [ -z "$kept" ] || kept=$(dpkg-query -W -f '${db:Status-Want}\n' $kept | sort -u)
    case $kept in
        # those that need a package on hold stay as well
        *hold*) printf '%s\n' "$changes" ;;
        *) printf '%s\n' "$changes" | sed '/^held /d' ;;
    esac
    case $kept in
        '' | hold) ;;
        *) would_change --no-install-recommends --no-auto-remove dist-upgrade | sed -n '/^removes /p' ;;
    esac
}
