"""The fact `identity`: which cluster and Node object a machine belongs to, by its certificates."""

import pytest

from kubectl_upgrade.model.host.certificates import Identity
from kubectl_upgrade.model.unknown import Unknown
from tests.support.node.machine import Machine

PKI = "/etc/kubernetes/pki"
CURRENT = "/var/lib/kubelet/pki/kubelet-client-current.pem"
TORN = "-----BEGIN CERTIFICATE-----\nAAAA\n-----BEGIN PRIVATE KEY-----\nSECRET\n-----END CERTIFICATE-----\n"
OPENSSL = "openssl req -x509 -nodes -newkey ed25519 -days 9"
JOINED = f"""
mkdir -p {PKI} /var/lib/kubelet/pki
{OPENSSL} -subj /CN=kubernetes -keyout /key -out {PKI}/ca.crt
{OPENSSL} -subj /O=system:nodes/CN=system:node:w-1.example -keyout /key -out /crt
cat /crt /key >{CURRENT}
"""


@pytest.fixture
def joined(bare: Machine) -> Machine:
    bare.must(JOINED)
    bare.write("/etc/kubernetes/kubelet.conf", f"users:\n- user:\n    client-certificate: {CURRENT}\n")
    bare.write("/var/lib/kubelet/config.yaml", f"authentication:\n  x509:\n    clientCAFile: {PKI}/ca.crt\n")
    return bare


def authority(machine: Machine, file: str) -> str:
    found = machine.must(f"openssl x509 -in {file} -outform DER | sha256sum")
    return f"sha256:{found.split()[0]}"


def test_the_nodes_name_and_cluster(joined: Machine) -> None:
    found = joined.fact("identity")
    assert found == Identity(user="system:node:w-1.example", authorities=(authority(joined, f"{PKI}/ca.crt"),))
    assert "PRIVATE" not in joined.must("sh /fact")


def test_a_node_knows_both_authorities_during_a_rotation_of_the_ca(joined: Machine) -> None:
    """As `kubeadm init` leaves the file at first, during a rotation of the CA."""
    before = authority(joined, f"{PKI}/ca.crt")
    joined.must(f"{OPENSSL} -subj /CN=new -keyout /key -out /new.crt && cat /new.crt >>{PKI}/ca.crt")
    data = joined.must("base64 -w 0 /crt")
    joined.write("/etc/kubernetes/kubelet.conf", f"users:\n- user:\n    client-certificate-data: {data}\n")
    found = joined.fact("identity")
    assert found == Identity(user="system:node:w-1.example", authorities=(before, authority(joined, "/new.crt")))


def test_a_machine_that_never_joined(bare: Machine) -> None:
    found = bare.fact("identity")
    assert isinstance(found, Unknown)
    assert "no /etc/kubernetes/kubelet.conf" in found.reason


def test_a_damaged_certificate_file_reveals_no_key(joined: Machine) -> None:
    joined.write(CURRENT, TORN)
    assert "SECRET" not in joined.run("sh /fact").text
    assert isinstance(joined.fact("identity"), Unknown)


KUBECTL = """#!/bin/sh
case "$*" in
    *--kubeconfig=/etc/kubernetes/kubelet.conf*" auth whoami "*) printf 'user system:node:w-1.example' ;;
    *" get --raw=/api/v1/namespaces/kube-system/configmaps/kubelet-config") [ ! -e /denied ] || {
        echo 'Error from server (Forbidden): configmaps "kubelet-config" is forbidden' >&2; exit 1; } ;;
    *) exit 2 ;;
esac
"""


def test_a_kubelet_that_logs_in_by_a_credential_plugin(joined: Machine) -> None:
    joined.write("/etc/kubernetes/kubelet.conf", "users:\n- user:\n    exec: {command: /usr/bin/identity}\n")
    joined.program("kubectl", KUBECTL)
    authorities = (authority(joined, f"{PKI}/ca.crt"),)
    assert joined.fact("identity") == Identity(
        user="system:node:w-1.example", authorities=authorities, certificate=False
    )
    assert joined.fact("kubelet-config-access") is True
    joined.must("touch /denied")
    assert joined.fact("kubelet-config-access") is False
    joined.program("kubectl", "#!/bin/sh\necho 'getting credentials: exit code 1'; exit 1\n")
    found = joined.fact("identity")
    assert isinstance(found, Unknown)
    assert found.reason.endswith("the user of /etc/kubernetes/kubelet.conf: getting credentials: exit code 1")
