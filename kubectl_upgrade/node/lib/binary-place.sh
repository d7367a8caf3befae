# Where Kubernetes' programs lie on this node when they are plain files.

include programs

# version_of PROGRAM FILE: as the file itself says it, 1.35.4; nothing when it does not.
version_of() {
    case $1 in
        kubeadm) set -- "$2" version -o short ;;
        kubelet)
            ! starts_one "$2" || return 0
            set -- "$2" --version
            ;;
        kubectl) set -- "$2" version --client ;;
    esac
    timeout 30 "$@" 2>/dev/null </dev/null | sed -En 's/^(Kubernetes |Client Version: )?v([0-9][^ ]*)$/\2/p' | head -n 1
}

# Print by which path a program is started on this node.
path_of() {
    case $1 in
        kubelet) kubelet_program ;;
        # a node that has joined could do without it until now
        *) command -v "$1" || echo "$(dirname "$(kubelet_program)")/$1" ;;
    esac
}

# find_place PROGRAM: sets `path`, by which it is started, `file`, what that leads to, and `old`, the version there.
find_place() {
    path=$(path_of "$1")
    file=$(readlink -f "$path")
    old=
    [ -w "${file%/*}" ] || fail "$path lies on a read-only file system, where nothing can replace it" \
        "let this node's image bring the new $1, or let it lie in a folder that can be written, such as /opt/bin"
    [ -e "$file" ] || return 0
    [ "$(head -c 2 "$file")" != '#!' ] || fail "$path is a script, which starts a $1 that lies elsewhere" \
        "let what starts it name the program itself"
    old=$(version_of "$1" "$file")
    [ -n "$old" ] || fail "$path does not say its version: it is no $1, or a broken one" "put a good one there"
    case $file in
        *"$old"*) is_named "$path" "$old" || fail "$file is named after its version, and $path is no link that says so" \
            "let $path be a link to that file, or let it lie where no version is in its path" ;;
    esac
}

# is_named PATH VERSION: is it a link that says this version? (/opt/bin/kubelet -> kubernetes-v1.34.4/kubelet)
is_named() {
    case $(readlink "$1") in *"$2"*) ;; *) return 1 ;; esac
}
