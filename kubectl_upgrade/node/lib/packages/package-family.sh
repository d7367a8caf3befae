# Which package manager owns kubeadm and kubelet on this node, and which of its sources serves Kubernetes.
# shellcheck disable=SC2034 # not every script uses every variable

include apt-repository common minor-in-url probe-cache rpm-repository

kubernetes_packages='kubeadm kubelet kubectl cri-tools kubernetes-cni'

# Set `family` to apt, dnf or zypper. Returns 1 if neither kubeadm nor kubelet is a package.
find_family() {
    # shellcheck disable=SC2016 # a format of dpkg-query
    if cached package-states dpkg-query -W -f '${db:Status-Status}\n' kubeadm kubelet 2>/dev/null | grep -qx installed; then
        family=apt
    elif ! rpm -q --qf '%{NAME}\n' kubeadm kubelet 2>/dev/null | grep -Eqx 'kubeadm|kubelet'; then
        return 1
    elif command -v zypper >/dev/null && { [ ! -d /etc/yum.repos.d ] || ! command -v dnf >/dev/null; }; then
        family=zypper # SUSE may have dnf too, but without repositories
    elif command -v dnf >/dev/null; then
        family=dnf
    else
        return 1
    fi
}

# find_source [v1.N]: find the package source whose URL contains a Kubernetes minor. Sets these, which are empty if there is none:
#   source_file    the file that defines it
#   source_url     its URL up to `1.N`
#   source_minor   v1.N
#   source_urls    `FILE URL MINOR` for each URL in use, such as those of mirrors and of the key
#   source_minors  the minors of all sources, if there are several
# apt may have several sources that differ only in their minor. Then the one for v1.N is chosen, or else the one for the installed
# kubeadm, so that a rollback switches the same source as its upgrade, or else the newest.
# Returns 1 and sets `source_error` if the sources cannot be read, or if there are other combinations of several.
find_source() {
    local sources minor chosen
    source_error="$family cannot read its sources" source_minors=
    source_urls=$(if [ "$family" = apt ]; then cached apt-sources apt_sources; else rpm_sources; fi) || return 1
    source_urls=$(printf '%s\n' "$source_urls" | _certain_sources)
    if _name_is_misleading; then
        source_urls=
    fi
    sources=$(printf '%s\n' "$source_urls" | cut -d ' ' -f 1,3 | sort -u)
    if [ "$(printf '%s\n' "$sources" | wc -l)" -gt 1 ]; then
        source_error="several $family sources serve Kubernetes, keep one of them: $(printf '%s' "$sources" | tr '\n' ' ')"
        [ "$family" = apt ] && [ "$(printf '%s\n' "$source_urls" | cut -d ' ' -f 2 | sort -u | wc -l)" -eq 1 ] || return 1
        source_minors=$(printf '%s\n' "$sources" | cut -d ' ' -f 2 | sort -ruV)
        for minor in "${1-}" "$(dpkg-query -W -f 'v${Version}' kubeadm 2>/dev/null | cut -d . -f 1,2)" $source_minors; do
            if chosen=$(printf '%s\n' "$source_urls" | grep -m 1 " $minor\$"); then
                break
            fi
        done
        source_urls=$chosen
    fi
    read -r source_file source_url source_minor <<END
$source_urls
END
}

# Read lines of `FILE URL MINOR`, and print those that count as a source for one minor. A single line always counts. Of several,
# only those count whose URL ends in `/v`, which means that the minor is a directory such as v1.34. A name such as kubernetes-1.34
# is weaker evidence, and such a source is then left unchanged, like a mirror for all minors.
_certain_sources() {
    awk '
        $2 ~ /\/v$/ { certain = certain $0 "\n" }
        END { if (NR == 1) print; else printf "%s", certain }
    '
}

# Is the source named like kubernetes-1.28, although its cached index has kubeadm of another minor? Then it is a mirror for all minors.
# It looks at the first line of `source_urls`.
_name_is_misleading() {
    local file url minor minors
    read -r file url minor <<END
$source_urls
END
    case $url in '' | */v) return 1 ;; esac
    minors=$(cached kubeadm-versions _cached_kubeadm_versions "$file" "$url" "${minor#v}" | grep -Eo '^1\.[0-9]+' | sort -u)
    # after a switch, zypper lists the index of the previous URL until it is refreshed
    [ "$family" != zypper ] || [ "$(printf '%s\n' "$minors" | wc -l)" -gt 1 ] || return 1
    [ -n "$minors" ] && [ "$minors" != "${minor#v}" ]
}

# _cached_kubeadm_versions FILE URL 1.N: print the versions of kubeadm in that source's cached index, without using the network.
_cached_kubeadm_versions() {
    local repository
    repository=$(sections_with "$2$3" <"$1" | sed -n '1s/^\[\(.*\)\].*/\1/p')
    case $family in
        apt)
            apt-cache -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= -o "Dir::Etc::sourcelist=$1" -o Dir::Etc::sourceparts=- \
                madison kubeadm | awk -F ' *[|] *' -v minor="$3" 'index($3, minor) { print $2 }'
            ;;
        dnf)
            dnf --cacheonly --quiet '--setopt=disable_excludes=all,*' "--repo=$repository" repoquery --queryformat '%{version}\n' kubeadm
            ;;
        zypper)
            ZYPP_READONLY_HACK=1 zypper --non-interactive --no-refresh --xmlout search --details --match-exact \
                --repo "$repository" kubeadm | sed -n 's/^<solvable .* edition="\([^"]*\)".*/\1/p'
            ;;
    esac 2>/dev/null </dev/null
}

# Print the file that names the repository which pkgs.k8s.io has replaced. Returns 1 if there is none.
retired_source() {
    if [ "$family" = apt ]; then retired_apt_sources; else retired_rpm_sources; fi | grep -m 1 .
}

# Print the file that has a disabled rpm repository for Kubernetes; some installers pass --enablerepo. Returns 1 if there is none.
disabled_source() {
    [ "$family" != apt ] && rpm_sources disabled | cut -d ' ' -f 1 | grep -m 1 .
}

# with_minor v1.N: copy a source file from stdin to stdout, with this minor in the URLs that find_source found.
with_minor() {
    if [ "$family" = apt ]; then apt_with_minor "${source_file##*.}" "$source_url" "$source_minor" "$1"; else _rpm_with_minor "$1"; fi
}

# _rpm_with_minor v1.N: with_minor for a .repo file. For each line of `source_urls`, awk has the URL up to the minor in `before`,
# and the same with the current minor in `old`. It replaces `old` in lines that are not comments, but only if match_minor finds
# that the URL's minor ends there: 1.3 must not match the start of 1.35.
_rpm_with_minor() {
    URLS=$source_urls awk -v minor="${1#v}" "$awk_match_minor"'
        BEGIN {
            count = split(ENVIRON["URLS"], line, "\n")
            for (i = 1; i <= count; i++) { split(line[i], part, " "); before[i] = part[2]; old[i] = part[2] substr(part[3], 2) }
        }
        !/^[ \t]*#/ {
            for (i = 1; i <= count; i++) {
                at = index($0, old[i])
                rest = substr($0, at + length(old[i]))
                url = substr($0, at)
                sub(/[ \t,].*/, "", url)
                if (at && match_minor(url) && RSTART + RLENGTH == length(old[i]) + 1) $0 = substr($0, 1, at - 1) before[i] minor rest
            }
        }
        { print }
    '
}

# kubernetes_entries v1.N: like with_minor, but without the file's other sources.
kubernetes_entries() {
    if [ "$family" = apt ]; then
        apt_with_minor "${source_file##*.}" "$source_url" "$source_minor" "$1" only
    else
        _rpm_with_minor "$1" | sections_with "$source_url${1#v}"
    fi
}
