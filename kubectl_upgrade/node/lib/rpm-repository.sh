# Which repository of dnf or zypper serves Kubernetes, and what keeps its packages back. Files are read as they are: neither
# manager tells addresses without fetching from them.

# The folders of .repo files of this family.
repository_folders() {
    local named
    if [ "$family" = zypper ]; then
        set -- /etc/zypp/zypp.conf /etc/zypp/repos.d
    else
        set -- /etc/dnf/dnf.conf /etc/yum.repos.d /etc/yum/repos.d /etc/distro.repos.d
    fi
    named=$(sed -n 's/^reposdir[ \t]*=//p' "$1" 2>/dev/null | tr ',' ' ')
    shift
    # shellcheck disable=SC2086 # a list of words
    readlink -e ${named:-"$@"} | sort -u
}

repository_files() {
    local folder
    for folder in $(repository_folders); do
        find "$folder" -maxdepth 1 -name '*.repo' | sort
    done
}

# What kubernetes_sources prints (package-family.sh). The key's address counts where it is of the same minor.
rpm_sources() {
    local file
    for file in $(repository_files); do
        awk -v file="$file" '
            # CRI-O is published under the minors of Kubernetes too
            function split_by_minor(address) { return address !~ /cri-o/ && match(address, /\/v1\.[0-9]+(\/|$)/) }
            function minor(address) { return substr(address, RSTART + 1, RLENGTH - (address ~ /\/v1\.[0-9]+$/ ? 1 : 2)) }
            function tell(    i, served) {
                for (i = 1; i <= count && enabled; i++)
                    if (kind[i] != "gpgkey" && split_by_minor(address[i])) {
                        served = minor(address[i])
                        print file, substr(address[i], 1, RSTART), served
                    }
                for (i = 1; i <= count && served; i++)
                    if (kind[i] == "gpgkey" && split_by_minor(address[i]) && minor(address[i]) == served)
                        print file, substr(address[i], 1, RSTART), served
            }
            function take(text,    words, found, i) {
                found = split(text, words, /[ \t,]+/)
                for (i = 1; i <= found; i++) if (words[i] != "") { address[++count] = words[i]; kind[count] = key }
            }
            /^[ \t]*([#;]|$)/ { next }
            /^\[/ { tell(); count = 0; enabled = 1; key = ""; next }
            /^[ \t]/ { if (key ~ /^(baseurl|mirrorlist|metalink|gpgkey)$/) take($0); next }
            {
                at = index($0, "=")
                key = substr($0, 1, at - 1)
                gsub(/[ \t]/, "", key)
                value = substr($0, at + 1)
                if (key == "enabled") enabled = value !~ /^[ \t]*(0|no|false|off)[ \t]*$/
                if (key ~ /^(baseurl|mirrorlist|metalink|gpgkey)$/) take(value)
            }
            END { tell() }
        ' "$file"
    done | sort -u
}

# sections ADDRESS: those of the .repo file on stdin in which it stands.
sections() {
    ADDRESS=$1 awk '
        function end() { if (wanted) printf "%s", text; text = ""; wanted = 0 }
        /^\[/ { end() }
        { text = text $0 "\n" }
        !/^[ \t]*[#;]/ && index($0, ENVIRON["ADDRESS"]) { wanted = 1 }
        END { end() }
    '
}

# Print those of the packages on stdin that one of the patterns matches, as `exclude=` and locks have them.
matching() {
    local package pattern
    while read -r package; do
        for pattern in "$@"; do
            # shellcheck disable=SC2254 # it is a pattern
            case $package in $pattern) echo "$package" && break ;; esac
        done
    done
}

# Those of the packages on stdin that an update leaves alone.
held_back() {
    local names
    set -f # in the shell of a pipe
    if [ "$family" = zypper ]; then
        # shellcheck disable=SC2046 # a list of words
        matching $(sed -n 's/^solvable_name: *//p' /etc/zypp/locks 2>/dev/null)
    else
        names=$(cat)
        {
            # shellcheck disable=SC2046 # a list of words
            printf '%s\n' "$names" | matching $(cat /etc/dnf/dnf.conf $(repository_files) 2>/dev/null |
                sed -n 's/^\(exclude\|excludepkgs\)[ \t]*=//p' | tr ',' ' ')
            printf '%s\n' "$names" | version_locked
        } | sort -u
    fi
}

# Those of the packages on stdin that dnf's versionlock keeps at the version which is installed.
version_locked() {
    local package now
    set -f
    while read -r package; do
        now=$(rpm -q --qf '%{NAME}-%{EPOCHNUM}:%{VERSION}-%{RELEASE}.%{ARCH}\n' "$package" 2>/dev/null) || continue
        # shellcheck disable=SC2046 # a list of words
        [ -z "$(echo "$now" | matching $(grep -hv '^[#!]' /etc/dnf/plugins/versionlock.list 2>/dev/null))" ] || echo "$package"
        # dnf5's list, in which the version stands apart
        ! grep -qsxF "name = \"$package\"" /etc/dnf/versionlock.toml || echo "$package"
    done
}
