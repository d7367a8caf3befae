#!/bin/sh
# Packages of Kubernetes on this node, and where they come from.

include apt-repository rpm-repository package-family programs binary-facts

family=
if ! find_family; then
    plain_packages
    exit 0
fi
# whatever is installed, this one would go on
started=$(readlink -f "$(kubelet_program)")
case $started in
    '' | /usr/bin/*) ;;
    *)
        echo "its unit runs the kubelet $started, which is no package, though kubeadm or another kubelet is one" >&2
        exit 1
        ;;
esac
sources=$(kubernetes_sources) || exit 1
sources=$(printf '%s\n' "$sources" | cut -d ' ' -f 1,3 | sort -u)
if [ "$(printf '%s\n' "$sources" | wc -l)" -gt 1 ]; then
    echo "several $family sources serve Kubernetes, keep one of them: $(printf '%s' "$sources" | tr '\n' ' ')" >&2
    exit 1
fi
line=${sources##* }
echo "family $family"
echo "repository ${line:-none}"
if [ "$family" != apt ]; then
    # shellcheck disable=SC2086,SC2154 # a list of words, which package-family.sh sets
    printf '%s\n' $ours | held_back | sed 's/^/held /'
    # shellcheck disable=SC2086 # a list of words
    rpm -q --qf 'installed %{NAME} %{VERSION}-%{RELEASE}\n' $ours | grep '^installed '
    exit 0
fi
# dpkg-query fails for names it never heard of, and prints the others
# shellcheck disable=SC2086 # a list of words
dpkg-query -W -f '${db:Status-Want} ${db:Status-Status} ${Package} ${Version}\n' $ours 2>/dev/null | while read -r want status package version; do
    if [ "$want" = hold ]; then
        echo "held $package"
    fi
    if [ "$status" = installed ]; then
        echo "installed $package $version"
    fi
done
