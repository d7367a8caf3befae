# The Kubernetes packages on this node, and their repository.

include package-family node-binaries binary-facts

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
# one of the two may come from a package with another name
for name in kubeadm kubelet; do
    case $packages in *"installed $name "*) ;; *) problem=$(require_no_owner "$name") || echo "trouble $problem" ;; esac
done
