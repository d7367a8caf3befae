# The functions of updates.sh for apt. Needs no network. The caller sets `scratch` to a directory, and defines:
#   run_apt ARGUMENT…  see apt.sh
# TAKE is `security` or `all`.

include package-family

# The arguments of apt-get for an upgrade that respects holds and removes nothing.
upgrade_arguments='--no-install-recommends --no-install-suggests --no-auto-remove --with-new-pkgs upgrade'

# print_pins PACKAGES RELEASE PRIORITY [RELEASE PRIORITY]…: print one record of apt_preferences(5) for each pair.
print_pins() {
    local packages="$1"
    shift
    while [ "$#" -gt 0 ]; do
        printf 'Package: %s\nPin: release %s\nPin-Priority: %s\n\n' "$packages" "$1" "$2"
        shift 2
    done
}

# print_preferences TAKE: print apt preferences that keep the Kubernetes packages at their installed version and, for `security`,
# allow updates only from *-security suites. `a=now` is the installed version, whose priority of 100 beats the 50 of all others.
# apt reads these before the node's preferences.d, and the first matching record wins.
print_preferences() {
    local file
    print_pins "$kubernetes_packages" a=now 100 '*' 50
    if [ "$1" = security ]; then
        # the node's negative pins still come first
        for file in /etc/apt/preferences /etc/apt/preferences.d/*; do
            case ${file##*/} in *.pref) ;; *.*) continue ;; esac
            [ ! -f "$file" ] || awk -v RS= -v ORS='\n\n' '/(^|\n)Pin-Priority: *-/' "$file"
        done
        print_pins '*' 'a=/-security$/' 500 a=now 100 '*' 50
    fi
    [ ! -e /etc/apt/preferences ] || cat /etc/apt/preferences
}

# select_updates TAKE: set `selection` to the options with which apt takes only these updates.
select_updates() {
    print_preferences "$1" >"$scratch/preferences" || return 1
    selection="-o Dir::Etc::preferences=$scratch/preferences"
    case $1 in
        # a default release would override the pins
        security) selection="$selection -o APT::Default-Release=" ;;
        # with phased updates, nodes would get different packages
        all) selection="$selection -o APT::Get::Never-Include-Phased-Updates=true" ;;
    esac
}

# apt_lists_state TAKE: print `listed SECONDS`, the age of the node's package lists, or nothing if it has none. Also print `errata
# no` if only security updates are wanted but no list is of a security suite.
apt_lists_state() {
    ls /var/lib/apt/lists/*Release >/dev/null 2>&1 || return 0
    echo "listed $(($(date +%s) - $(stat -c %Y /var/lib/apt/lists/partial)))"
    if [ "$1" != all ] && ! grep -qs '^Suite: .*-security$' /var/lib/apt/lists/*Release; then
        echo "errata no"
    fi
}

# planned_changes ARGUMENT…: print what apt-get would do with these arguments and `selection`, in the format of list_updates
# (updates.sh). It takes no locks, and uses --print-uris because a simulation takes four times as long. apt prints sections such
# as:
#   The following packages will be upgraded:
#      libc6 (2.36-9 => 2.36-9+deb12u1)
# In awk, `word` is the first word of the output for the current section, or empty for a section that is ignored.
planned_changes() {
    local plan
    # shellcheck disable=SC2086 # a list of words
    plan=$(run_apt apt-get -o APT::Output-Version=0 -o APT::Get::Show-Upgraded=true --verbose-versions --print-uris \
        --assume-yes -o Debug::NoLocking=true $selection "$@") || return 1
    printf '%s\n' "$plan" | awk '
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

# apt_updates TAKE: list_updates for apt. Packages that apt keeps back are reported as `held` only if one of them is on hold. If
# any of them is not on hold, also report what a dist-upgrade would remove.
# shellcheck disable=SC2086 # lists of words
apt_updates() {
    local changes kept_back
    select_updates "$1" && changes=$(planned_changes $upgrade_arguments) || return 1
    kept_back=$(printf '%s\n' "$changes" | sed -n 's/^held \([^ ]*\) .*/\1/p')
    [ -z "$kept_back" ] || kept_back=$(dpkg-query -W -f '${db:Status-Want}\n' $kept_back | sort -u)
    case $kept_back in
        # packages that depend on a held one are kept back too
        *hold*) printf '%s\n' "$changes" ;;
        *) printf '%s\n' "$changes" | sed '/^held /d' ;;
    esac
    case $kept_back in
        '' | hold) ;;
        *) planned_changes --no-install-recommends --no-auto-remove dist-upgrade | sed -n '/^removes /p' ;;
    esac
}
