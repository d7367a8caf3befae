#!/bin/sh
# Does this control plane have what kubeadm-config names? Arguments are etcd-data=FOLDER, needs=PATH for each file or folder
# without which a component does not start, and endpoint=HOST:PORT, which is asked where admin.conf names another one.

include static-pod endpoint

manifest=/etc/kubernetes/manifests/etcd.yaml

# Print the folder of this machine in which etcd's data lie: what the manifest mounts where --data-dir is.
data_folder() {
    static_pod "$manifest" etcd 2>/dev/null | awk '
        sub(/^word --data-dir=/, "") { wanted = $0 }
        $1 == "mount" { mounted[$2] = $4 }
        $1 == "volume" { here[$2] = $4 }
        END {
            for (name in mounted)
                if (name in here && index(wanted "/", mounted[name] "/") == 1)
                    print here[name] substr(wanted, length(mounted[name]) + 1)
        }
    ' | head -n 1
}

for word; do
    path=${word#*=}
    case $word in
        etcd-data=*)
            found=$(data_folder)
            # a link to the same folder is no other place
            [ -z "$found" ] || [ "$found" = "$path" ] || [ "$found" -ef "$path" ] || echo "etcd-data $found"
            ;;
        needs=*) [ -e "$path" ] || echo "missing $path" ;;
        endpoint=*)
            found=$(server_of /etc/kubernetes/admin.conf 2>/dev/null)
            [ -z "$found" ] || [ "$found" = "https://$path" ] || echo "endpoint $(ready_at "https://$path")"
            ;;
    esac
done
echo "asked $#"
