# Keep the key type of certificates that a repair renews.
# Without the API, kubeadm does not know the cluster's encryptionAlgorithm, and would create RSA-2048 keys.

include pem static-pod

# Print the algorithm of the API server's key as kubeadm names it; nothing for the default.
# The patterns are the DER of each public key's header.
key_algorithm() {
    case $(first_certificate <"$(certificates_directory)/apiserver.crt" | base64 -d | od -An -v -tx1 | tr -d ' \n') in
        *2a8648ce3d020106082a8648ce3d030107*) echo ECDSA-P256 ;;
        *2a8648ce3d020106052b81040022*) echo ECDSA-P384 ;;
        *2a864886f70d01010105000382018f*) echo RSA-3072 ;;
        *2a864886f70d01010105000382020f*) echo RSA-4096 ;;
    esac
}

# write_offline_config FILE NODE: write a kubeadm configuration with that algorithm.
# Returns 1 if kubeadm needs none, or lacks the algorithm.
write_offline_config() {
    local algorithm version api=v1beta4 setting
    algorithm=$(key_algorithm) version=$(kubeadm version -o short </dev/null)
    setting="encryptionAlgorithm: $algorithm"
    [ -n "$algorithm" ] || return 1
    if is_older "$version" v1.31.0; then
        [ "$algorithm" = ECDSA-P256 ] || return 1
        api=v1beta3 setting='featureGates: {PublicKeysECDSA: true}'
    fi
    cat >"$1" <<CONFIG
apiVersion: kubeadm.k8s.io/$api
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: "$(manifest_flag kube-apiserver advertise-address)"}
nodeRegistration: {name: "$2", criSocket: "unix:///unused.sock"}
---
apiVersion: kubeadm.k8s.io/$api
kind: ClusterConfiguration
kubernetesVersion: $version
certificatesDir: "$(certificates_directory)"
$setting
CONFIG
    kubeadm config validate --config "$1" >/dev/null 2>&1 </dev/null
}
