# Files of the packages kubeadm and kubelet that were modified on this node, according to the package manager. Configuration
# files are skipped, because an upgrade keeps them.
# Time limit: 120 s.

include common package-family

find_family || family=none
case $family in
    apt) found=$(dpkg --verify kubeadm kubelet 2>&1 </dev/null) ;;
    none) found= ;;
    *) found=$(rpm --verify --nodeps kubeadm kubelet 2>&1 </dev/null) ;;
esac
# both write `..5......   /usr/bin/kubelet`, with a letter before the path for configuration and documents
printf '%s\n' "$found" | awk '$1 ~ /^..5/ && $2 ~ "^/" { print $2 }' | while read -r file; do
    case $file in
        # systemd prefers a file of the same name in /etc, which no package overwrites
        */systemd/system/*) [ ! -e "/etc/systemd/system/${file#*/systemd/system/}" ] || continue ;;
    esac
    echo "changed $file"
done
echo "compared $family"
