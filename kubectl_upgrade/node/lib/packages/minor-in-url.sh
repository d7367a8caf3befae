# Find the Kubernetes minor in the URL of a package repository.

# The source of the awk function match_minor(URL), to put before an awk program. It returns 0 if the URL has no Kubernetes minor.
# Otherwise it sets RSTART and RLENGTH, like match(), to those of `1.N`. The minor is either a directory `v1.N`, as on
# pkgs.k8s.io, or follows the name, as in `kubernetes-1.34` and `k8s/1.34`. CRI-O's URLs have these minors too, and never match.
awk_match_minor='
    function match_minor(url) {
        url = tolower(url) "/"
        if (url ~ /cri-o/) return 0
        if (!match(url, "^.*/v1[.][0-9]+/"))
            if (url ~ /crio/ || !match(url, "^.*(kubernetes|k8s)([^/]*[-_:]|/)?v?1[.][2-9][0-9][-_/]")) return 0
        return match(substr(url, 1, RLENGTH - 1), /1[.][0-9]+$/)
    }
'

# url_with_minor URL v1.N: print the URL with this minor instead of its own. Returns 1, and prints it as it is, if it has none.
url_with_minor() {
    printf '%s\n' "$1" | awk -v minor="${2#v}" "$awk_match_minor"'
        !match_minor($0) { print; exit 1 }
        { print substr($0, 1, RSTART - 1) minor substr($0, RSTART + RLENGTH) }
    '
}
