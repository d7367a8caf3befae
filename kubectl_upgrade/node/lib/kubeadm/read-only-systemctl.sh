# A systemctl for kubeadm that answers queries and changes nothing.
# kubeadm runs systemctl for two purposes. It asks whether systemd-resolved is active, and then adds resolvConf to the kubelet's
# configuration (componentconfigs/kubelet_unix.go). It also restarts the kubelet. When it works on a copy of the node's files, it
# must get the node's real answers, and must not restart anything.

# Shell code for a private mount namespace, which defines `use_read_only_systemctl DIRECTORY`. That mounts a tmpfs there, and puts
# a systemctl on the PATH that only passes queries on. It does not work in a PID namespace, where systemd refuses the connection.
# shellcheck disable=SC2016,SC2034 # the inner shell of each sandbox expands it
read_only_systemctl='
use_read_only_systemctl() {
    real=$(command -v systemctl) || return 0
    mkdir -p "$1" && mount -t tmpfs -o mode=700 tmpfs "$1" && cat >"$1/systemctl" <<END && chmod 700 "$1/systemctl" || return
#!/bin/sh
case \${1-} in
    "") ;;
    cat | is-* | list-* | show* | status) exec "$real" "\$@" ;;
    *) exit 1 ;;
esac
END
    # kubeadm takes a systemctl that cannot be executed for the answer "inactive"
    "$1/systemctl" && PATH=$1:$PATH
}
'
