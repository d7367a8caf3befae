"""Without the API, the real kubeadm renews certificates with the cluster's type of key."""

import pytest

from tests.node.manifests import manifest
from tests.support.lab_cache import cached_files
from tests.support.node.machine import action_line

CONFIG = """\
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 192.0.2.11}
nodeRegistration: {name: cp1}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
"""
CERTIFICATES = ("/etc/kubernetes/pki/apiserver.crt", "/var/lib/kubelet/pki/kubelet-client-current.pem")


@pytest.mark.parametrize(("algorithm", "bits"), [("ECDSA-P256", 256), ("RSA-3072", 3072)])
def test_the_algorithm_stays(bare, algorithm, bits):
    built = cached_files("conda-forge-v*/kubeadm")
    bare.must(f"rm -rf /etc/kubernetes /var/backups /var/lib/kubelet; ln -sf {built[-1]} /usr/local/bin/")
    bare.program("systemctl", "#!/bin/sh\n")
    version = bare.must("kubeadm version -o short")
    bare.write("/config.yaml", f"{CONFIG}encryptionAlgorithm: {algorithm}\nkubernetesVersion: {version}")
    bare.write(
        "/etc/kubernetes/manifests/kube-apiserver.yaml", manifest("kube-apiserver", "--advertise-address=192.0.2.11")
    )
    for phase in ("certs ca", "certs apiserver", "kubeconfig kubelet"):
        bare.must(f"unshare --net kubeadm init phase {phase} --config /config.yaml")
    before = bare.must(f"cat {CERTIFICATES[0]}")
    bare.must(f"unshare --net {action_line('renew-expired-certificates', 'cp1', 'kubelet')}")
    assert bare.must(f"cat {CERTIFICATES[0]}") != before
    for file in CERTIFICATES:
        assert f"({bits} bit)" in bare.must(f"openssl x509 -noout -text -in {file}")
    assert "system:node:cp1" in bare.must(f"openssl x509 -noout -subject -in {CERTIFICATES[1]}")
