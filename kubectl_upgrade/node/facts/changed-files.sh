# Files of the packages kubeadm and kubelet that were modified on this node, according to the package manager. Configuration
# files are skipped, because an upgrade keeps them. With a version of containerd as the argument, also containerd's unit, if
# installing that version would replace it.
# Time limit: 120 s.
# Prints `changed PATH` for each, and then `compared FAMILY`, which is apt, dnf, zypper or none.

include common containerd-service package-family package-owner

# is_untouched PACKAGE: do timestamps show that nothing has written to its files since dpkg unpacked them? That saves hashing the
# binaries. dpkg gives each file the mtime from the archive, in whole seconds, and writes the package's list last. Any later write or
# rename advances the file's ctime, which a program cannot set back.
is_untouched() {
    local list="/var/lib/dpkg/info/$1.list" conffiles="/var/lib/dpkg/info/$1.conffiles" path times
    [ -s "$list" ] && ! grep -qsFxf "$list" /var/lib/dpkg/diversions || return 1
    set --
    while IFS= read -r path; do
        if [ ! -d "$path" ] && ! grep -qsFx "$path" "$conffiles"; then
            set -- "$@" "$path"
        fi
    done <"$list"
    times=$(find "$@" -maxdepth 0 \( -cnewer "$list" -print -o -printf '%T@\n' \) 2>/dev/null) &&
        ! printf '%s\n' "$times" | grep -Evxq '[0-9]+\.0+'
}

# verify_debs PACKAGE…: print the output of `dpkg --verify` for those packages whose files may have been written to.
verify_debs() {
    local package
    for package; do
        is_untouched "$package" || dpkg --verify "$package"
    done
}

# verify_containerd_unit VERSION: print the package manager's verification line for containerd.service, if it was modified. Prints
# nothing if VERSION is already running, or if the package has another version than the daemon: then its files are not expected to
# match.
verify_containerd_unit() {
    local package
    find_containerd && package=$(package_owner "$daemon_binary") || return 0
    if [ "$daemon_version" = "$1" ] || [ "$daemon_version" != "$(installed_upstream_version "$package")" ]; then
        return 0
    fi
    if dpkg-query -W "$package" >/dev/null; then
        verify_debs "$package"
    else
        rpm --verify --nodeps "$package"
    fi | grep '/systemd/system/containerd\.service$'
}

find_family || family=none
case $family in
    apt) found=$(verify_debs kubeadm kubelet 2>&1 </dev/null) ;;
    none) found= ;;
    *) found=$(rpm --verify --nodeps kubeadm kubelet 2>&1 </dev/null) ;;
esac
unit=
[ -z "${1-}" ] || unit=$(verify_containerd_unit "$1" 2>/dev/null </dev/null)
# dpkg and rpm both print `..5......   /usr/bin/kubelet`, where the 5 means that the checksum differs. Configuration files and
# documents have a letter before the path, so awk skips them.
printf '%s\n' "$found" "$unit" | awk '$1 ~ /^..5/ && $2 ~ "^/" { print $2 }' | while read -r file; do
    case $file in
        # systemd prefers a file of the same name in /etc, which no package overwrites
        */systemd/system/*) [ ! -e "/etc/systemd/system/${file#*/systemd/system/}" ] || continue ;;
    esac
    echo "changed $file"
done
echo "compared $family"
