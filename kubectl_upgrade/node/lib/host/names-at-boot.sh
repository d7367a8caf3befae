# Find the host names and DNS settings that the next reboot would change or lose.

include endpoint etcd-external container-runtime crio crio-registries kubelet-config static-pod containerd-settings

# Print the files with cloud-init's configuration. A later one overrides an earlier one.
cloud_init_files() {
    local file instance=/var/lib/cloud/instance
    for file in /etc/cloud/cloud.cfg /etc/cloud/cloud.cfg.d/*.cfg "$instance/vendor-cloud-config.txt" \
        "$instance/vendor2-cloud-config.txt" "$instance/cloud-config.txt"; do
        [ ! -f "$file" ] || echo "$file"
    done
}

# cloud_init_setting KEY: print the text of a top-level key, from the last file that has it.
# That is the rest of the line `KEY:`, and the indented lines or list items below it. awk reads the files' paths from stdin.
cloud_init_setting() {
    cloud_init_files | awk -v key="$1" '
        { while ((getline line < $0) > 0) {
            if (line ~ /^[ \t]*#/) continue
            if (line ~ /^[^ \t-]/) inside = 0
            if (index(line, key ":") == 1) { inside = 1; text = ""; line = substr(line, length(key) + 2) }
            if (inside) text = text line "\n"
        } }
        END { printf "%s", text }
    '
}

# Does cloud-init render /etc/hosts from its template at the next boot (cc_update_etc_hosts.py)?
cloud_init_writes_hosts() {
    # it has run in this boot, and was not disabled since
    [ -e /run/cloud-init/status.json ] && [ ! -e /etc/cloud/cloud-init.disabled ] || return 1
    # the unit was renamed in version 24.3
    systemctl show --property=UnitFileState --value cloud-init.service cloud-init-network.service 2>/dev/null </dev/null |
        grep -q '^enabled' || return 1
    cloud_init_setting cloud_init_modules | grep -q 'update[-_]etc[-_]hosts' &&
        cloud_init_setting manage_etc_hosts | grep -Eiq "^ *[\"']?(true|yes|on|1|template)[\"']? *(#.*)?\$"
}

# Print the runtime's pause image and its mirrors, each starting with its host.
_runtime_registries() {
    local socket directory
    socket=$(runtime_endpoint)
    case $socket in
        *crio* | *cri-o*)
            crio_settings "$socket" | crio_setting pause_image
            crio_locations | cut -d ' ' -f 2
            ;;
        *)
            containerd_settings | sed -En "s/^ *sandbox(_image)? *= *[\"']//p"
            hosts_directories | while read -r directory; do cat "$directory"/*/hosts.toml 2>/dev/null; done | sed -En 's,^[^#]*https?://,,p'
            ;;
    esac
}

# Print `PURPOSE HOST` for each host that Kubernetes on this node connects to.
needed_hosts() {
    local file url
    for file in /etc/kubernetes/kubelet.conf /etc/kubernetes/admin.conf; do
        if url=$(server_of "$file" 2>/dev/null); then
            echo "api $(host_of "$url")"
        fi
    done
    etcd_endpoints "$manifests/kube-apiserver.yaml" | while read -r url; do echo "etcd $(host_of "${url#http://}")"; done
    {
        manifest_image kube-apiserver
        _runtime_registries
    } | sed "s,[:/\"'].*,,; s/^/registry /"
}

# lists_host NAME: does the text on stdin have this name, outside of comments?
lists_host() {
    sed 's/#.*//' | tr -c 'A-Za-z0-9._-' '\n' | grep -Fxiq -e "$1"
}

# Print what /etc/hosts is made of at boot: the template that its header names, and the commands that may add to it.
hosts_sources() {
    local template
    template=$(grep -Eom 1 '/etc/cloud/templates/hosts\.[a-z]+\.tmpl' /etc/hosts) || template='/etc/cloud/templates/hosts.*.tmpl'
    # shellcheck disable=SC2086 # may be a pattern
    cat $template /var/lib/cloud/scripts/per-boot/* /etc/rc.local 2>/dev/null
    cloud_init_setting bootcmd
    # the template has the node's own names
    uname -n
    awk '$1 == "127.0.1.1" { print $2, $3; exit }' /etc/hosts
}

# dns_addresses NAME: print the addresses that DNS alone has for it, without /etc/hosts. The stub resolver of systemd-resolved
# also answers from /etc/hosts, so its upstream servers are asked instead.
dns_addresses() {
    # shellcheck disable=SC2016 # the inner shell expands these
    timeout "$((5 * SLOWNESS))" unshare --mount /bin/sh -c '
        ! grep -qs "^nameserver *127\.0\.0\.53" /etc/resolv.conf || mount --bind /run/systemd/resolve/resolv.conf /etc/resolv.conf
        exec getent -s dns ahosts "$1"
    ' sh "$1" 2>/dev/null </dev/null | cut -d ' ' -f 1 | sort -u
}

# Print `lost-name NAME PURPOSE DNS` for each name of needed_hosts that the next boot removes from /etc/hosts, unless DNS has the
# same address for it. The last word is `none` if DNS does not know the name, or `other` if it has only other addresses.
lost_names() {
    local purpose name addresses
    cloud_init_writes_hosts || return 0
    needed_hosts | sort -u | awk '$2 ~ /^[A-Za-z0-9.-]*[A-Za-z][A-Za-z0-9.-]*$/ && !seen[$2]++' | while read -r purpose name; do
        if ! lists_host "$name" </etc/hosts || hosts_sources | lists_host "$name"; then continue; fi
        # in the background, because each query may time out
        {
            addresses=$(dns_addresses "$name")
            if [ -z "$addresses" ]; then
                echo "lost-name $name $purpose none"
            elif ! addresses_of "$name" | grep -Fxq -e "$addresses"; then
                echo "lost-name $name $purpose other"
            fi
        } &
    done | sort
}

# Print `next-hostname NAME` if /etc/hostname would change the host name at the next boot, and the kubelet takes its node's name
# from the host name.
next_hostname() {
    local next
    next=$(grep -sm 1 '^[A-Za-z0-9]' /etc/hostname | tr -d ' \t\r' | tr '[:upper:]' '[:lower:]')
    # systemd replaces these with the name from DHCP
    case $next in '' | localhost | localhost.localdomain) return 0 ;; esac
    if [ "$next" != "$(uname -n | tr '[:upper:]' '[:lower:]')" ] && ! kubelet_flag hostname-override >/dev/null; then
        echo "next-hostname $next"
    fi
}

# Print `lost-nameserver ADDRESS` for each name server that somebody has added to an /etc/resolv.conf that NetworkManager
# overwrites at boot. It does not overwrite a file that is immutable, or that it is configured not to manage.
lost_nameservers() {
    local generated=/run/NetworkManager/resolv.conf
    grep -qs '^# Generated by NetworkManager' /etc/resolv.conf && [ -f "$generated" ] || return 0
    if NetworkManager --print-config 2>/dev/null </dev/null | grep -Eq '^(dns=none|rc-manager=unmanaged)'; then
        return 0
    fi
    if lsattr /etc/resolv.conf 2>/dev/null | grep -q '^[^ ]*i'; then
        return 0
    fi
    awk '$1 == "nameserver" { if (FILENAME == ARGV[1]) kept[$2]; else if (!($2 in kept)) print "lost-nameserver", $2 }' \
        "$generated" /etc/resolv.conf
}
