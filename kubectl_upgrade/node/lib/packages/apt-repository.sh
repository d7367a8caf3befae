# Find and switch the apt source that serves Kubernetes. `apt-get --print-uris` interprets both file formats, comments and disabled
# entries. Needs no lock and no network.

include common minor-in-url probe-cache

# apt_uris FILE: print what `apt-get update` would download for this source file, in lines of `'URL' LIST_FILE SIZE`.
apt_uris() {
    apt-get update --print-uris -o "Dir::Etc::sourcelist=$1" -o Dir::Etc::sourceparts=- </dev/null
}

# Read the output of apt_uris, and print only the URLs, without quotes and with spaces as %20.
_only_urls() {
    sed -n "s/' .*//; s/ /%20/g; s/^'//p"
}

# urls_in FILE: print `FILE URL MINOR` for each URL in this source file that contains a Kubernetes minor. URL ends before `1.N`:
#   /etc/apt/sources.list.d/kubernetes.list https://pkgs.k8s.io/core:/stable:/v v1.35
urls_in() {
    local uris
    uris=$(apt_uris "$1") || return 1
    printf '%s\n' "$uris" | _only_urls | FILE=$1 awk "$awk_match_minor"'
        match_minor($0) { print ENVIRON["FILE"], substr($0, 1, RSTART - 1), "v" substr($0, RSTART, RLENGTH) }
    ' | sort -u
}

# Print the lines of urls_in for all of the node's source files. The grep only avoids running apt on files without a minor.
apt_sources() {
    local file
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.list /etc/apt/sources.list.d/*.sources; do
        if grep -Eiqs '/v1\.|(kubernetes|k8s).*1\.[0-9]' "$file"; then
            urls_in "$file" || return 1
        fi
    done
}

# Print the files with an enabled source that is apt.kubernetes.io or a copy of it.
retired_apt_sources() {
    local file pattern='apt\.kubernetes\.io|kubernetes-xenial'
    for file in /etc/apt/sources.list /etc/apt/sources.list.d/*.list /etc/apt/sources.list.d/*.sources; do
        if grep -Eqs "$pattern" "$file" && apt_uris "$file" | grep -Eq "$pattern"; then
            echo "$file"
        fi
    done
}

# _places_of_minors SUFFIX TEXT: find out which version-like strings (`1.` and digits) in TEXT are the minor of a URL that apt
# uses. TEXT is the content of a source file, and SUFFIX is `list` or `sources`. Prints `N URL` if the Nth such string is one.
# apt prints URLs in its own spelling, so they cannot be searched for in TEXT. Instead, the first awk appends a marker to each
# string (`v1.35/` becomes `v1.35_place2_/`), and apt reads that copy. The second awk removes the markers from the URLs that apt
# prints, records in `place` which number stood at which offset, and prints the number that directly follows the minor.
_places_of_minors() (
    local scratch uris
    make_scratch sources
    printf '%s\n' "$2" | awk '{
        for (line = ""; match($0, /1\.[0-9]+/); $0 = substr($0, RSTART + RLENGTH))
            line = line substr($0, 1, RSTART + RLENGTH - 1) "_place" (++n) "_"
        print line $0
    }' >"$scratch/numbered.$1" && uris=$(apt_uris "$scratch/numbered.$1") || exit 1
    printf '%s\n' "$uris" | _only_urls | awk "$awk_match_minor"'{
        split("", place)
        while (match($0, /_place[0-9]+_/)) {
            place[RSTART] = substr($0, RSTART + 6, RLENGTH - 7)
            $0 = substr($0, 1, RSTART - 1) substr($0, RSTART + RLENGTH)
        }
        if (match_minor($0) && (RSTART + RLENGTH) in place) print place[RSTART + RLENGTH], substr($0, 1, RSTART - 1)
    }' | sort -u
)

# apt_with_minor list|sources URL OLD NEW [only]: copy a source file of this format from stdin to stdout, with the minor NEW instead
# of OLD after URL, which is in the spelling of urls_in. With `only`, leave out all sources but those for URL and NEW.
# In awk, `n` counts the version-like strings as _places_of_minors does, and `used` has the numbers of those that follow URL.
# `entry` collects one source, which is a line of a .list file or a stanza of a .sources file, and `wanted` says that it has NEW.
# With `only`, any other minor becomes the byte \001, which marks its URL for removal from the stanza.
apt_with_minor() {
    local text places
    text=$(cat && echo .)
    text=${text%.}
    places=$(cached "apt-minors-$1-$(printf '%s' "$text" | cksum | tr ' ' -)" _places_of_minors "$1" "$text") || return 1
    printf '%s' "$text" | PLACES=$places URL=$2 awk -v format="$1" -v old="${3#v}" -v new="${4#v}" -v only="${5-}" '
        function end_entry() { if (wanted || !only) printf "%s", entry; entry = ""; wanted = 0 }
        BEGIN {
            for (i = split(ENVIRON["PLACES"], place, "\n"); i > 0; i--)
                if (split(place[i], part, " ") && part[2] == ENVIRON["URL"]) used[part[1]] = 1
        }
        {
            line = ""
            for (rest = $0; match(rest, /1\.[0-9]+/); rest = substr(rest, RSTART + RLENGTH)) {
                minor = substr(rest, RSTART, RLENGTH)
                if ((++n) in used) {
                    if (minor == old) minor = new
                    if (minor == new) wanted = 1; else if (only) minor = "\001"
                }
                line = line substr(rest, 1, RSTART - 1) minor
            }
            line = line rest
            # a stanza may list several minors; a line that becomes blank would end it
            if (index(line, "\001") && format == "sources") {
                sub(/^[A-Za-z]+:/, "& ", line); gsub(/[^ \t]*\001[^ \t\r]*/, "", line)
                if (line !~ /[^ \t\r]/) next
            }
            entry = entry line "\n"
            if (format == "list" || line ~ /^\r?$/) end_entry()
        }
        END { end_entry() }
    '
}
