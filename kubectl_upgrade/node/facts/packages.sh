# The Kubernetes packages on this node, and their repository.
# Time limit: 120 s.

include package-family node-binaries binary-facts binary-paths common rpm-repository

# Print `pin FILE PATTERN` for each of apt's pins that prefers some versions of kubeadm or the kubelet. apt-cache prints neither.
# It looks for records of `Package: NAMES`, `Pin: version PATTERN` and a `Pin-Priority:` above apt's default of 500.
print_pins() {
    local file pattern names
    for file in /etc/apt/preferences /etc/apt/preferences.d/*; do
        case ${file##*/} in *[!A-Za-z0-9._-]*) continue ;; *.pref) ;; *.*) continue ;; esac
        awk '
            function end() { if (version && priority > 500) print version, names; version = priority = 0 }
            !NF { end() }
            $1 == "Package:" { names = substr($0, 9) }
            $1 == "Pin:" && $2 == "version" && $3 !~ /^\// { version = $3 }
            $1 == "Pin-Priority:" { priority = $2 + 0 }
            END { end() }
        ' "$file" 2>/dev/null | while read -r pattern names; do
            [ -z "$(printf '%s\n' kubeadm kubelet | filter_by_patterns "$names")" ] || echo "pin $file $pattern"
        done
    done | sort -u
}

if ! find_family; then
    print_binary_packages
    exit 0
fi
# installing a package would not replace this kubelet
started=$(readlink -f "$(kubelet_binary)")
case $started in
    '' | /usr/bin/*) ;;
    *) die "the kubelet's unit starts $started, which belongs to no package, although kubeadm or kubelet is installed as one" ;;
esac
find_source || die "$source_error"
echo "family $family"
# a switch does not change the number of sources, so this stays `none` during an upgrade
[ -z "$source_minors" ] || source_minor=
echo "repository ${source_minor:-none}"
# shellcheck disable=SC2086 # a list of words
set -- $kubernetes_packages
packages=$(if [ "$family" = apt ]; then
    # dpkg-query fails for unknown names, and prints the others
    dpkg-query -W -f '${db:Status-Want} ${Package}\n${db:Status-Status} ${Package} ${Version}\n' "$@" 2>/dev/null |
        sed -n 's/^hold /held /p; /^installed /p'
else
    printf '%s\n' "$@" | filter_held | sed 's/^/held /'
    rpm -q --qf 'installed %{NAME} %{VERSION}-%{RELEASE}\n' "$@" | sed -n '/^installed /p'
fi)
printf '%s\n' "$packages"
[ "$family" != apt ] || print_pins
# one of the two may come from a package with another name
for name in kubeadm kubelet; do
    case $packages in *"installed $name "*) ;; *) problem=$(require_no_owner "$name") || echo "trouble $problem" ;; esac
done
