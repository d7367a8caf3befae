# Does this control plane have what kubeadm-config names? Arguments are etcd-data=DIRECTORY, needs=PATH for each path without
# which a component does not start, and endpoint=HOST:PORT, which is probed if admin.conf names another endpoint.
# Prints `etcd-data DIRECTORY` if etcd uses another one, `missing PATH`, `endpoint ANSWER` with the result of /readyz, and finally
# `asked COUNT` with the number of arguments.

include static-pod endpoint

# Print the host's directory that etcd's manifest mounts at --data-dir.
etcd_data_directory() {
    local inside name path host
    inside=$(manifest_flag etcd data-dir)
    manifest_value etcd mount | while read -r name _ path; do
        case $inside/ in "$path"/*) host=$(manifest_value etcd "volume $name [^ ]*") ;; *) continue ;; esac
        [ -z "$host" ] || printf '%s\n' "$host${inside#"$path"}"
    done | head -n 1
}

for word; do
    path=${word#*=}
    case $word in
        etcd-data=*)
            found=$(etcd_data_directory)
            # A symlink to the same directory counts as equal.
            if [ -n "$found" ] && [ "$found" != "$path" ] && ! [ "$found" -ef "$path" ]; then
                echo "etcd-data $found"
            fi
            ;;
        needs=*) [ -e "$path" ] || echo "missing $path" ;;
        endpoint=*)
            found=$(server_of /etc/kubernetes/admin.conf 2>/dev/null)
            if [ -n "$found" ] && [ "$found" != "https://$path" ]; then
                echo "endpoint $(readyz_of "https://$path")"
            fi
            ;;
    esac
done
echo "asked $#"
