# Which package a file belongs to. Distributions have their own packages of Kubernetes, such as Fedora's kubernetes1.34-kubeadm.

# package_owner PATH: print the package that owns the path, or the file that it links to. Returns 1 if there is none.
package_owner() {
    local file
    file=$(readlink -f "$1") || return 1
    # where /bin links to /usr/bin, dpkg knows only the path that is in the package
    set -- "$1" "$file"
    [ "$(readlink -f "${file#/usr}")" != "$file" ] || set -- "$@" "${file#/usr}"
    {
        # a local diversion leaves the path to the administrator
        dpkg-query --search "$@" | sed -n '/^local diversion /q; /^diversion by /d; s/[:,].*//p'
        rpm --query --file --queryformat 'owner %{NAME}\n' "$@" | sed -n 's/^owner //p'
        for file; do pacman --query --quiet --owns "$file"; done
    } 2>/dev/null </dev/null | grep -m 1 .
}
