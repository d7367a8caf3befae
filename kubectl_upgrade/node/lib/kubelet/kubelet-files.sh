# Print the kubelet's flags and files for a fact. facts/hosts/files.py parses the files and drops what may be secret.

include kubelet-config

# print_files KIND: print `KIND BASE64 PATH` for each path on stdin that is a file; `-` stands for an empty one.
print_files() {
    local path content
    while IFS= read -r path; do
        [ -f "$path" ] || continue
        content=$(base64 -w 0 "$path") || return
        printf '%s\n' "$1 ${content:--} $path"
    done
}

# Print the kubelet's configuration file and drop-ins, and kubeadm's patches. kubeadm ignores files with other extensions.
print_kubelet_files() {
    if kubelet_reads_kubeadm_config; then echo "from-kubeadm yes"; else echo "from-kubeadm no"; fi
    kubelet_flag config | print_files config &&
        kubelet_drop_ins | print_files drop-in &&
        find -H /etc/kubernetes/patches \( -name '*.json' -o -name '*.yaml' \) 2>/dev/null | print_files patch
}

# Read lines NAME<tab>VALUE<tab>FILE from as_flags, and print `kubelet-flag NAME VALUE FILE` for each. Only values that checks need leave
# the node: the others are printed as `-`.
print_kubelet_flags() {
    awk -F '\t' 'NF {
        gsub(/ /, "", $2)
        shown = $2 != "" && $1 ~ /^(feature-gates|hostname-override|fail-swap-on|fail-cgroupv1|(cpu|memory)-manager-policy)$/
        print "kubelet-flag", $1, (shown ? $2 : "-"), $3
    }'
}
