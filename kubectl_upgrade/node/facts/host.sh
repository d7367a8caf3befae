# This machine's hostname, operating system, cgroup version and ssh host key.

include common

# os_release KEY: print its value in /etc/os-release without quotes, or `unknown`.
os_release() {
    sed -n "s/^$1=[\"']\{0,1\}\([^\"']*\).*/\1/p" /etc/os-release | head -n 1 | grep . || echo unknown
}

# Print `cgroup v1`, and what determines how the node can move to cgroup v2: its kernel, systemd, boot arguments and boot tools.
cgroup_v1() {
    local tool
    echo "cgroup v1"
    echo "kernel $(uname -r)"
    systemctl --version 2>/dev/null </dev/null | sed -En '1s/^(systemd [0-9]+).*/\1/p'
    [ ! -e /run/systemd/container ] || echo "container yes"
    tr ' ' '\n' </proc/cmdline |
        sed -En -e 's/^systemd\.unified_cgroup_hierarchy=(0|false|no|off)$/cgroup-argument &/p' \
            -e 's/^systemd\.legacy_systemd_cgroup_controller(=(1|true|yes|on))?$/cgroup-argument &/p'
    for tool in grubby update-grub; do
        if command -v "$tool" >/dev/null; then
            echo "boot-tool $tool"
        fi
    done
}

for file in /etc/ssh/ssh_host_ed25519_key.pub /etc/ssh/ssh_host_*_key.pub; do
    [ ! -r "$file" ] || break
done
# the node on which the client runs needs no sshd, and neither does one behind Teleport
key=$(ssh-keygen -l -f "$file" 2>/dev/null </dev/null | cut -d ' ' -f 2 | grep .) || key=none
echo "hostname $(uname -n)"
echo "os-id $(os_release ID)"
echo "os-version $(os_release VERSION_ID)"
if [ "$(stat -f -c %T /sys/fs/cgroup)" = cgroup2fs ]; then echo "cgroup v2"; else cgroup_v1; fi
echo "host-key $key"
