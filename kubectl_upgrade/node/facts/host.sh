#!/bin/sh
# This machine's hostname, boot ID, operating system, cgroup version and ssh host key.

os_release() {
    sed -n "s/^$1=[\"']\{0,1\}\([^\"']*\).*/\1/p" /etc/os-release | head -n 1
}

host_key() {
    local key
    for key in /etc/ssh/ssh_host_ed25519_key.pub /etc/ssh/ssh_host_*_key.pub; do
        if [ -r "$key" ]; then
            ssh-keygen -l -f "$key" </dev/null | cut -d ' ' -f 2
            return
        fi
    done
}

os_id=$(os_release ID)
os_version=$(os_release VERSION_ID)
key=$(host_key)
boot_id=$(cat /proc/sys/kernel/random/boot_id) || exit 1
if [ -z "$key" ]; then
    echo "no ssh host key under /etc/ssh" >&2
    exit 1
fi
echo "hostname $(uname -n)"
echo "boot-id $boot_id"
echo "os-id ${os_id:-unknown}"
echo "os-version ${os_version:-unknown}"
if [ "$(stat -f -c %T /sys/fs/cgroup)" = cgroup2fs ]; then
    echo "cgroup v2"
else
    echo "cgroup v1"
fi
echo "host-key $key"
