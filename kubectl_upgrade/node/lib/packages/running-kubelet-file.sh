# Keep the file of a running kubelet while the package of the same version is installed. Otherwise the kubelet would run from a
# deleted file, and needrestart would restart it during some later update. A process follows its file through renames, but a hard
# link does not help once the original name is replaced.

include common

_packaged_kubelet=/usr/bin/kubelet
# the name of the file stays, because that is how other scripts recognize the process
_kubelet_aside=/usr/bin/.upgrade-cp-running/kubelet

# keeping_kubelet_file VERSION COMMAND…: run the command, which installs the package of this version, in a subshell. Exits if it fails.
keeping_kubelet_file() {
    local version="$1" code=0
    shift
    if [ ! -h "$_packaged_kubelet" ] && [ "$("$_packaged_kubelet" --version 2>/dev/null </dev/null)" = "Kubernetes v$version" ]; then
        # the link lets systemd start a kubelet meanwhile
        { mkdir -p "${_kubelet_aside%/*}" && mv -T "$_packaged_kubelet" "$_kubelet_aside" && ln "$_kubelet_aside" "$_packaged_kubelet"; } ||
            restore_kubelet_file
    fi
    ("$@") || code=$?
    restore_kubelet_file
    [ "$code" -eq 0 ] || exit "$code"
}

# Move the file back, also after an interrupted attempt. The package's file stays if it differs, or if a kubelet was started from it.
restore_kubelet_file() {
    if [ -e "$_kubelet_aside" ] && [ -e "$_packaged_kubelet" ]; then
        if _kubelet_runs_from "$_packaged_kubelet" || ! cmp -s "$_kubelet_aside" "$_packaged_kubelet"; then
            rm -f "$_kubelet_aside"
        elif [ "$_kubelet_aside" -ef "$_packaged_kubelet" ]; then
            rm -f "$_packaged_kubelet" # mv refuses to replace a link to the same file
        else
            # `rpm --verify` compares these
            chown --reference="$_packaged_kubelet" "$_kubelet_aside"
            chmod --reference="$_packaged_kubelet" "$_kubelet_aside"
            touch -c -r "$_packaged_kubelet" "$_kubelet_aside"
        fi
    fi
    [ ! -e "$_kubelet_aside" ] || mv -T "$_kubelet_aside" "$_packaged_kubelet" ||
        fail "cannot move $_kubelet_aside back to $_packaged_kubelet" "$fix_error_above"
    [ ! -d "${_kubelet_aside%/*}" ] || rmdir "${_kubelet_aside%/*}"
}

# _kubelet_runs_from PATH: was the running kubelet started from this file? It is the main process of its unit, or the child of a
# wrapper script.
_kubelet_runs_from() {
    local main pid
    main=$(kubelet_property MainPID 2>/dev/null)
    case $main in '' | 0 | *[!0-9]*) return 1 ;; esac
    for pid in "$main" $(pgrep -P "$main"); do
        [ "$(readlink "/proc/$pid/exe")" != "$1" ] || return 0
    done
    return 1
}
