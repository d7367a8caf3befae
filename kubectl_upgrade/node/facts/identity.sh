#!/bin/sh
# Whose node this machine is, by what its kubelet shows and trusts: the client certificate of kubelet.conf, as the base64 of
# its DER form, or the user for whom the API server takes it, and a hash of each authority. Nothing of a key is printed.

include certificates-folder kubeconfig

conf=/etc/kubernetes/kubelet.conf

refuse() {
    echo "$1" >&2
    exit 1
}

# certificates of a PEM text on stdin, one a line; kubelet-client-current.pem has a key in it, too
certificates() {
    awk '
        { sub(/\r$/, "") }
        /^-----BEGIN CERTIFICATE-----/ { inside = 1; found = ""; next }
        inside && /^-----END CERTIFICATE-----/ { print found }
        /^-----/ { inside = 0 }
        inside { found = found $0 }
    '
}

[ -e "$conf" ] || refuse "no $conf on this node"
if other_login "$conf"; then
    # kubeadm asks the API server, too (GetNodeName in cmd/kubeadm/app/util/config/cluster.go)
    own=$(as_kubelet auth whoami --output='jsonpath=user {.status.userInfo.username}') ||
        refuse "the API server does not say who logs in with $conf: $own"
else
    own=$(kubeconfig_pem "$conf" client-certificate | certificates | head -n 1)
    [ -n "$own" ] || refuse "no client certificate can be read in $conf"
    own="kubelet $own"
fi
trusted=$(sed -n "s/^ *clientCAFile: *[\"']\{0,1\}\([^\"' ]*\).*/\1/p" /var/lib/kubelet/config.yaml 2>/dev/null | head -n 1)
trusted=${trusted:-$(certificates_folder)/ca.crt}
[ -r "$trusted" ] || refuse "no $trusted on this node"
echo "$own"
certificates <"$trusted" | while read -r authority; do
    hash=$(printf '%s' "$authority" | base64 -d | sha256sum)
    echo "authority sha256:${hash%% *}"
done
