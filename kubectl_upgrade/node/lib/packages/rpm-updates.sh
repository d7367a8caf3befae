# The functions of updates.sh for dnf and zypper. Needs no network. The caller sets `family` to one of them, and defines:
#   query_manager ARGUMENT…  print the output of dnf or zypper
# TAKE is `security` or `all`.

include package-family rpm-repository rpm-versions

# rpm_lists_state TAKE: print those of these lines that apply:
#   release-locked yes   this is Amazon Linux without /etc/dnf/vars/releasever, so its repositories stay at one release
#   listed SECONDS       the age of the newest cached index
#   errata no            only security updates are wanted, but no index says which updates those are
# shellcheck disable=SC2086 # a list of files
rpm_lists_state() {
    local indexes
    if grep -Eqs '^ID="?amzn"?$' /etc/os-release && [ ! -e /etc/dnf/vars/releasever ]; then
        echo "release-locked yes"
    fi
    indexes=$(find /var/cache/dnf /var/cache/libdnf5 /var/cache/zypp/raw -name repomd.xml 2>/dev/null)
    [ -n "$indexes" ] || return 0
    echo "listed $(($(date +%s) - $(stat -c %Z $indexes | sort -n | tail -n 1)))"
    if [ "$1" != all ] && ! grep -qs 'type="updateinfo"' $indexes; then
        echo "errata no"
    fi
}

# newer_packages TAKE: print `newer NAME REVISION` for each installed package that has an update, even if it is held.
# shellcheck disable=SC2086 # lists of words
newer_packages() {
    local security='' newer patches
    if [ "$family" = dnf ]; then
        [ "$1" = all ] || security=--security
        query_manager --cacheonly --quiet '--setopt=disable_excludes=all,*' repoquery --upgrades --latest-limit=1 $security \
            --queryformat 'newer %{name} %{evr}\n'
        return
    fi
    newer=$(query_manager --no-refresh --xmlout list-updates --all) || return 1
    newer=$(printf '%s\n' "$newer" | sed 's/<update /\n&/g' |
        sed -n 's/^<update kind="package" name="\([^"]*\)" edition="\([^"]*\)".*/newer \1 \2/p')
    if [ "$1" = security ]; then
        patches=$(query_manager --no-refresh --xmlout list-patches) || return 1
        patches=$(printf '%s\n' "$patches" | sed 's/<update /\n&/g' |
            sed -n 's/^<update kind="patch" name="\([^"]*\)".* status="needed" category="security".*/\1/p')
        [ -n "$patches" ] || return 0
        # a patch conflicts with the versions that it fixes: `    libz1.x86_64 < 1.2.13-150500.4.3.1`
        newer=$({
            query_manager --no-refresh info --type patch $patches | sed -n 's/^ *\([^ ]*\)\.[^. ]* < .*/fixed \1/p'
            printf '%s\n' "$newer"
        } | awk '$1 == "fixed" { fixed[$2] } $1 == "newer" && $2 in fixed')
    fi
    printf '%s\n' "$newer"
}

# rpm_updates TAKE: print `update NAME OLD NEW` for each update, or `held NAME OLD NEW` if the package is excluded or locked. The
# Kubernetes packages are left out.
rpm_updates() {
    local newer held name new word
    newer=$(newer_packages "$1") || return 1
    newer=$(printf '%s\n' "$newer" | sed -n 's/^newer //p' | sort -u)
    held=$(printf '%s\n' "$newer" | cut -d ' ' -f 1 | sed '/^$/d' | filter_held)
    printf '%s\n' "$newer" | while read -r name new; do
        case "  $kubernetes_packages " in *" $name "*) continue ;; esac
        word=update
        if printf '%s\n' "$held" | grep -Fxq "$name"; then
            word=held
        fi
        echo "$word $name $(newest_installed "$name") ${new#0:}"
    done
}
