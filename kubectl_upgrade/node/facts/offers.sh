# Versions of kubeadm and kubelet that this node's repository offers: those in its package lists, and those that the repository
# serves now for each minor up to the first argument (v1.35). With apt, also the repository's signing key. If that key can be
# refreshed, the indexes are verified with the refreshed copy, as they will be in the upgrade. The optional second argument is the
# cluster's minor, at which the upgrade starts even if this node already has newer packages.
# Time limit: 300 s.

include common package-family apt-key rpm-offers binary-facts apt-offers

# After one timeout, the repository is not asked again, so that a node without a network is reported quickly.
unresponsive=
# the lines about the signing key, and whether that key can be refreshed
key_lines='' key_refreshable=''

# Print the lower minor of kubeadm and kubelet, which differ in the middle of an upgrade.
installed_minor() {
    if [ "$family" = apt ]; then
        dpkg-query -W -f '${db:Status-Status} ${Version}\n' kubeadm kubelet
    else
        rpm -q --qf 'installed %{VERSION}\n' kubeadm kubelet
    fi 2>/dev/null | sed -n 's/^installed 1\.\([0-9]*\)\..*/\1/p' | sort -n | head -n 1
}

# print_listed APT_OPTION…: print `listed PACKAGE|REVISION` for each kubeadm and kubelet in the node's own package lists.
print_listed() {
    if [ "$family" = apt ]; then apt_listed "$@"; else rpms_listed; fi | sed 's/^/listed /'
}

# Only logins get /etc/environment, so the package manager may work for an operator and not for this tool.
proxy_hint() {
    local file=/etc/apt/apt.conf.d
    grep -Eiqs '^[^#]*https?_proxy=' /etc/environment || return 0
    case $family in dnf) file=/etc/dnf/dnf.conf ;; zypper) file=/etc/sysconfig/proxy ;; esac
    echo " (the proxy in /etc/environment applies only to logins: set it in $file)"
}

# query_repository v1.N: print `served MINOR` and its packages. Otherwise print `refused MINOR WHY`, or `silent MINOR WHY` after a timeout,
# and return 1.
query_repository() {
    local packages='' error="$source_file cannot be switched to it"
    if [ -z "$unresponsive" ]; then
        if [ "$family" = apt ]; then query_apt_repository "$1"; else query_rpm_repository "$1"; fi
        [ "$?" -ne 124 ] || unresponsive=yes
    fi
    if [ -n "$unresponsive" ]; then
        echo "silent $1 the connection to the repository timed out$(proxy_hint)"
        return 1
    elif [ -z "$packages" ]; then
        echo "refused $1 ${error:-its index lists no kubeadm}$(proxy_hint)"
        return 1
    fi
    echo "served $1"
    printf '%s\n' "$packages" | sed 's/^/listed /'
}

# inspect_key v1.N: with apt, set `key_lines` to the lines about the signing key of that minor's source. Each of several sources
# may have its own keyring, but only one is reported. One that can be refreshed takes precedence, because the plan then includes
# the step that refreshes them all.
inspect_key() {
    [ "$family" = apt ] && [ -z "$unresponsive" ] || return 0
    if compare_keys "$1" && { [ -n "$refreshed_keyring" ] || [ -z "$key_refreshable" ]; }; then
        key_refreshable=$refreshed_keyring
        key_lines=$(
            printf '%s\n' "keyring $keyring" "key-line $key_minor" "trusted-keys $(base64 -w 0 "$scratch/trusted")" \
                "published-keys $(base64 -w 0 "$scratch/published")"
            [ -z "$renewed_from" ] || printf '%s\n' "renewed-line $renewed_from" "renewed-keys $(base64 -w 0 "$scratch/refreshed")"
        )
    fi
    unresponsive=$key_timed_out
}

wanted=$(expr "${1:-}" : 'v1\.\([0-9]\{1,3\}\)$') || die "not a minor: ${1:-}"
cluster=$(expr "${2:-$1}" : 'v1\.\([0-9]\{1,3\}\)$') || die "not a minor: ${2:-}"
if ! find_family; then
    binary_family >/dev/null || die "kubeadm and kubelet are installed on this node neither as packages nor as binaries"
    print_binary_offers "$wanted" "$cluster"
    exit 0
fi
current=$(installed_minor)
[ -n "$current" ] || die "the packages of kubeadm and kubelet on this node are not the Kubernetes project's"
current=$((current < cluster ? current : cluster))
find_source || die "$source_error"
if [ -z "$source_file" ]; then # one repository for all minors
    echo "cached-by $family"
    retired_source | sed 's/^/retired /'
    disabled_source | sed 's/^/disabled /'
    print_listed
    exit 0
fi
make_scratch offers
[ -n "$source_minors" ] || inspect_key "$1"
lists_needed=yes
minor=$((current < wanted ? current + 1 : wanted))
while [ "$minor" -le "$wanted" ]; do
    if [ -n "$source_minors" ]; then
        find_source "v1.$minor" && inspect_key "v1.$minor"
    fi
    if query_repository "v1.$minor" && [ "v1.$minor" = "$source_minor" ]; then
        lists_needed=no
    fi
    minor=$((minor + 1))
done
[ -z "$key_lines" ] || printf '%s\n' "$key_lines"
[ "$lists_needed" = no ] || print_listed -o "Dir::Etc::sourcelist=$source_file" -o Dir::Etc::sourceparts=-
