# Print the manifests of kubeadm's static pods on this node, and what the installed kubeadm renders for the same version from
# kubeadm-config and this node's patches.

include common local-apiserver node-binaries render-manifests static-pod

# the limit for a manifest; kubeadm's own have 4000 bytes
max_bytes=20000

present_manifests() {
    local component file
    for component in $all_components; do
        file=$manifests/$component.yaml
        [ -f "$file" ] || continue
        [ "$(wc -c <"$file")" -le "$max_bytes" ] || die "$file has more than $max_bytes bytes"
        echo "manifest $component $(base64 -w 0 "$file")"
        [ -z "$(find -L "$patches" -type f -name "$component*" -newer "$file" 2>/dev/null)" ] || echo "newer-patch $component"
    done
}

server=$(local_apiserver) || exit 1
load_configuration || exit 1
cluster=$(configuration_value kubernetesVersion)
[ -n "$cluster" ] || die "no kubernetesVersion can be read in the ConfigMap kubeadm-config"
kubeadm=$(kubeadm_version) || die "kubeadm does not print its version"
present=$(present_manifests) || exit 1
if [ "$(configuration_value featureGates/RootlessControlPlane)" = true ]; then
    die "kubeadm's dry run leaves out what its feature gate RootlessControlPlane adds"
fi
# during an upgrade, kubeadm-config may be ahead of this node or behind it
if running=$(manifest_tag kube-apiserver | grep -Ex 'v[0-9]+\.[0-9]+\.[0-9]+'); then
    set_configured_version "$running" ||
        die "kubernetesVersion in the ConfigMap kubeadm-config cannot be changed: write it without a YAML anchor"
fi
if ! rendered=$(render_manifests kubeadm "$patches" 2>&1); then
    rendered="kubeadm $kubeadm failed: $(printf '%s' "$rendered" | tr '\n' ' ')"
    [ "$kubeadm" != "$cluster" ] || die "$rendered"
    rendered="skipped $rendered"
fi
# print nothing before all is known: an error message must not contain a manifest
printf '%s\n' "kubeadm $kubeadm" "cluster $cluster" "$present" "$rendered"
