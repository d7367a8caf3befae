# Where kubeadm, kubelet and kubectl are installed on this node, if they are plain binaries.
# The checks also run in facts, so the caller defines:
#   fail WHAT WHAT_TO_DO  exit with this error

include node-binaries package-owner

# binary_version NAME FILE: print the version that the file reports (1.35.4), or nothing.
# kubeadm prints `v1.35.4`, the kubelet `Kubernetes v1.35.4`, and kubectl `Client Version: v1.35.4`.
binary_version() {
    case $1 in
        kubeadm) set -- "$2" version -o short ;;
        kubelet)
            if is_kubelet_wrapper "$2"; then
                return 0
            fi
            set -- "$2" --version
            ;;
        kubectl) set -- "$2" version --client ;;
    esac
    timeout "$((30 * SLOWNESS))" "$@" 2>/dev/null </dev/null | sed -En 's/^(Kubernetes |Client Version: )?v([0-9][^ ]*)$/\2/p' | head -n 1
}

# binary_path NAME: print the path by which the binary is started. A missing kubeadm belongs next to the kubelet.
binary_path() {
    case $1 in
        kubelet) kubelet_binary ;;
        *) command -v "$1" || echo "$(dirname "$(kubelet_binary)")/$1" ;;
    esac
}

# installed_version NAME: print the version of the installed binary, or nothing.
installed_version() {
    binary_version "$1" "$(binary_path "$1")"
}

# require_no_owner NAME: fail if the binary belongs to a package, whose next update would bring the old version back.
require_no_owner() {
    local path owner
    path=$(binary_path "$1")
    if owner=$(package_owner "$path"); then
        fail "$path belongs to the package $owner, which this tool cannot upgrade" \
            "replace that package with $1 of the same version from pkgs.k8s.io, or with the plain binary"
    fi
}

# require_replaceable NAME: fail unless the installed binary can be replaced.
require_replaceable() {
    local path file version
    path=$(binary_path "$1")
    file=$(readlink -f "$path")
    [ -w "${file%/*}" ] || fail "$path is on a read-only file system" \
        "upgrade $1 through this node's image, or move it to a writable directory such as /opt/bin"
    [ -e "$file" ] || return 0
    require_no_owner "$1"
    [ "$(head -c 2 "$file")" != '#!' ] || fail "$path is a wrapper script, not the $1 binary" \
        "start the binary directly, without the script"
    version=$(binary_version "$1" "$file")
    [ -n "$version" ] || fail "$path does not report its version" "replace it with a working $1"
    case $file in
        *"$version"*) links_to_version "$path" "$version" ||
            fail "$file has its version in its path, but $path is not a symlink that names that version" \
                "make $path a symlink to that file, or move the file to a path without a version" ;;
    esac
}

# links_to_version PATH VERSION: is it a symlink such as /opt/bin/kubelet -> kubernetes-v1.34.4/kubelet?
links_to_version() {
    case $(readlink "$1") in *"$2"*) ;; *) return 1 ;; esac
}

# link_for_version PATH OLD NEW: print the target of such a symlink, with the new version in place of the old one.
link_for_version() {
    readlink "$1" | sed "s/$(printf '%s' "$2" | sed 's/\./\\./g')/$3/g"
}
