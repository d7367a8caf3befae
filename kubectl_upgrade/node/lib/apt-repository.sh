# Find the apt source that serves Kubernetes. `apt-get --print-uris` interprets both file formats, comments and disabled
# entries. Needs no lock and no network.

# apt_uris FILE: print what `apt-get update` would download for this source file.
apt_uris() {
    apt-get update --print-uris -o "Dir::Etc::sourcelist=$1" -o Dir::Etc::sourceparts=- </dev/null
}

# urls_in FILE: print `FILE URL MINOR` for each URL with a minor. CRI-O's repositories have Kubernetes' minors too.
urls_in() {
    local uris url
    uris=$(apt_uris "$1") || return 1
    printf '%s\n' "$uris" | sed -n "/cri-o/d; s#^'\([^']*/\)\(v1\.[0-9][0-9]*\)/.*#\1 \2#p" | sort -u |
        while read -r url; do printf '%s %s\n' "$1" "$url"; done
}

apt_sources() {
    local file
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.list /etc/apt/sources.list.d/*.sources; do
        ! grep -qs '/v1\.' "$file" || urls_in "$file" || return 1
    done
}

# Print the files with an enabled source that is apt.kubernetes.io or a copy of it.
retired_apt_sources() {
    local file pattern='apt\.kubernetes\.io|kubernetes-xenial'
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.list /etc/apt/sources.list.d/*.sources; do
        ! grep -Eqs "$pattern" "$file" || ! apt_uris "$file" | grep -Eq "$pattern" || echo "$file"
    done
}

# stanzas_with URL v1.N: print the stanzas of the .sources file on stdin that have this URL and minor, without its other minors.
stanzas_with() {
    URL=$1$2 awk -v RS= -v ORS='\n\n' 'index($0, ENVIRON["URL"])' | URL=$1 awk -v minor="$2" '
        index($0, ENVIRON["URL"]) && !/^#/ {
            indent = /^[ \t]/ ? " " : ""
            for (i = 1; i <= NF; i++) if (index($i, ENVIRON["URL"]) == 1 && !index($i, ENVIRON["URL"] minor)) $i = ""
            if (/[^ \t]/) print indent $0
            next
        }
        { print }
    '
}
