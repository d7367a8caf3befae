# Which repository of dnf or zypper serves Kubernetes, and which packages are held. The files are parsed here, because neither
# manager prints a repository's URLs without contacting it.
# The caller sets `family` to dnf or zypper.

include minor-in-url

# Print the path of every .repo file, in the directories that `reposdir` configures or else in the default ones.
repository_files() {
    local configured directory
    if [ "$family" = zypper ]; then
        set -- /etc/zypp/zypp.conf /etc/zypp/repos.d
    else
        set -- /etc/dnf/dnf.conf /etc/yum.repos.d /etc/yum/repos.d /etc/distro.repos.d
    fi
    configured=$(sed -n 's/^reposdir[ \t]*=//p' "$1" 2>/dev/null | tr ',' ' ')
    shift
    # shellcheck disable=SC2086 # a list of words
    for directory in $(readlink -e ${configured:-"$@"} | sort -u); do
        find "$directory" -maxdepth 1 -name '*.repo' | sort
    done
}

# rpm_sources [disabled]: print `FILE URL MINOR` for each URL with a minor, of the enabled or of the disabled repositories. URL
# ends before `1.N`. The key's URL counts if it has the same directory `v1.N` as the repository's. For example:
#   /etc/yum.repos.d/kubernetes.repo https://pkgs.k8s.io/core:/stable:/v v1.35
# In awk, `value` has the options of the current [section], `served` is the minor of the URL that was printed last, and
# `has_directory` says whether that minor is a directory. print_urls(TEXT, WANTED) prints only the minor WANTED, if that is given.
rpm_sources() {
    local file
    for file in $(repository_files); do
        awk -v disabled="${1:+1}" "$awk_match_minor"'
            function print_urls(text, wanted,    urls, count, i, minor, before) {
                count = split(text, urls, /[ \t,]+/)
                for (i = 1; i <= count; i++) if (match_minor(urls[i])) {
                    before = substr(urls[i], 1, RSTART - 1)
                    minor = "v" substr(urls[i], RSTART, RLENGTH)
                    if (!wanted) has_directory = before ~ /\/v$/
                    if (!wanted || minor == wanted) print FILENAME, before, (served = minor)
                }
            }
            function print_section() {
                served = ""
                if ((value["enabled"] ~ / (0|no|false|off)[ \t]*$/) == disabled + 0)
                    print_urls(value["baseurl"] value["mirrorlist"] value["metalink"])
                if (served && has_directory) print_urls(value["gpgkey"], served)
                split("", value)
            }
            /^[ \t]*([#;]|$)/ { next }
            /^\[/ { print_section(); next }
            # an indented line continues the previous value
            /^[^ \t]/ { key = $0; sub(/[ \t]*=.*/, "", key); sub(/^[^=]*=[ \t]*/, "") }
            { value[key] = value[key] " " $0 }
            END { print_section() }
        ' "$file"
    done | sort -u
}

# Print the files with an enabled repository that is yum.kubernetes.io or a copy of it.
retired_rpm_sources() {
    local file
    for file in $(repository_files); do
        awk '
            function end() { if (retired && !disabled) print FILENAME; retired = disabled = 0 }
            /^\[/ { end() }
            /^enabled[ \t]*=[ \t]*(0|no|false|off)/ { disabled = 1 }
            /^[^#;]*(yum\.kubernetes\.io|\/kubernetes-el7)/ { retired = 1 }
            END { end() }
        ' "$file"
    done
}

# sections_with URL: read a .repo file from stdin, and print each [section] that contains the URL outside a comment.
sections_with() {
    URL=$1 awk '
        function end() { if (wanted) printf "%s", text; text = ""; wanted = 0 }
        /^\[/ { end() }
        { text = text $0 "\n" }
        !/^[ \t]*[#;]/ && index($0, ENVIRON["URL"]) { wanted = 1 }
        END { end() }
    '
}

# filter_by_patterns PATTERNS: print the lines on stdin that match one of these globs, as used in excludes and locks.
filter_by_patterns() (
    set -f
    while read -r package; do
        for pattern in $1; do
            # shellcheck disable=SC2254 # it is a pattern
            case $package in $pattern) echo "$package" && break ;; esac
        done
    done
)

# Read package names from stdin, and print those that are excluded or locked. It looks at `solvable_name: GLOB` in zypper's locks,
# `exclude=GLOBS` and `excludepkgs=GLOBS` in dnf's configuration, `name = "GLOB"` in the locks of dnf 5, and version locks.
filter_held() {
    local names
    if [ "$family" = zypper ]; then
        filter_by_patterns "$(sed -n 's/^solvable_name: *//p' /etc/zypp/locks 2>/dev/null)"
        return
    fi
    names=$(cat)
    {
        # shellcheck disable=SC2046 # a list of words
        printf '%s\n' "$names" | filter_by_patterns "$(sed -n 's/^\(exclude\|excludepkgs\)[ \t]*=//p; s/^name = "\(.*\)"$/\1/p' \
            /etc/dnf/dnf.conf $(repository_files) "$dnf5_locks" 2>/dev/null | tr ',' ' ')"
        printf '%s\n' "$names" | filter_version_locked
    } | sort -u
}

dnf4_locks=/etc/dnf/plugins/versionlock.list
dnf5_locks=/etc/dnf/versionlock.toml

# edit_dnf5_lock PACKAGE SED_COMMAND SED_ARGUMENT…: run sed on dnf 5's versionlock.toml, and apply SED_COMMAND to the line with
# the version that the package is locked at. That is the last of these lines:
#   name = "kubelet"
#   [[packages.conditions]]
#   key = "evr"
#   comparator = "="
#   value = "1.35.4-150500.1.1"
edit_dnf5_lock() {
    local script="/^name = \"$1\"\$/,/^\[\[packages\]\]/ { /^key = \"evr\"/ { n; /^comparator = \"=\"/ { n; $2; }; }; }"
    shift 2
    sed -e "$script" "$@"
}

# Print the packages on stdin that dnf's versionlock keeps at their installed version.
filter_version_locked() {
    local package nevra
    while read -r package; do
        nevra=$(rpm -q --qf '%{NAME}-%{EPOCHNUM}:%{VERSION}-%{RELEASE}.%{ARCH}\n' "$package" 2>/dev/null) || continue
        if [ -n "$(echo "$nevra" | filter_by_patterns "$(grep -hsv '^[#!]' "$dnf4_locks")")" ] ||
            edit_dnf5_lock "$package" p -n "$dnf5_locks" 2>/dev/null | grep -Fxq "$(rpm -q --qf 'value = "%{EVR}"\n' "$package")"; then
            echo "$package"
        fi
    done
}
