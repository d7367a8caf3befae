# What this node's kubelet reads when it starts: flags, configuration files, and the state files of its resource managers.

include common kubelet-config kubelet-files

load_kubelet_flags
config=$(kubelet_flag config)
[ -f "$config" ] || die "the kubelet's configuration file $config does not exist"
print_kubelet_files || exit 1
printf '%s\n' "$kubelet_flags" | print_kubelet_flags
root=$(kubelet_flag root-dir)
for resource in cpu memory; do
    file=${root:-/var/lib/kubelet}/${resource}_manager_state
    policy=$(sed -n 's/.*"policyName":"\([A-Za-z]*\)".*/\1/p' "$file" 2>/dev/null)
    [ -z "$policy" ] || echo "manager $resource $policy $file"
done
