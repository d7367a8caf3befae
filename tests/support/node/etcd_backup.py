"""A control plane node with stand-ins for the binaries that back up etcd."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.node.manifests import manifest
from tests.support.node.machine import Machine

URL = "https://127.0.0.1:23790"
MANIFEST = manifest("etcd", f"--advertise-client-urls={URL}")
# scripts that answer for etcd where only our own handling of files is tested
STAND_INS = {
    "etcdctl": """#!/bin/sh
case "$*" in
    *"endpoint status"*) cat /says ;;
    *"snapshot save "*) for last; do :; done; echo snapshot >"$last" ;;
esac
""",
    "etcdutl": """#!/bin/sh
echo '{"hash":7,"revision":9,"totalKey":3,"totalSize":4096}'
""",
}


def says(machine: Machine, size: int = 4096, revision: int = 9) -> None:
    """Set the size and revision that the stand-in reports for its database."""
    machine.write("/says", f'[{{"Status":{{"header":{{"revision":{revision}}},"dbSize":{size},"dbSizeInUse":1}}}}]\n')


@contextmanager
def running(machine: Machine, script: str) -> Iterator[None]:
    with subprocess.Popen(machine.command("/bin/sh", "-c", script), stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"up\n"
        yield
        process.kill()


@pytest.fixture
def node(bare: Machine) -> Machine:
    bare.must("rm -rf /var/backups /etc/kubernetes /var/lib/kubelet")
    bare.write("/etc/kubernetes/manifests/etcd.yaml", MANIFEST)
    bare.write("/etc/kubernetes/pki/ca.crt", "certificate\n")
    bare.write("/etc/kubernetes/tmp/kubeadm-backup-etcd-1/db", "large")
    bare.write("/var/lib/kubelet/config.yaml", "kind: KubeletConfiguration\n")
    return bare


@pytest.fixture
def etcd(node: Machine) -> Iterator[Machine]:
    """A node with a stand-in for etcd."""
    for name, text in (*STAND_INS.items(), ("sleep", "#!/bin/sh\n[ ! -e /on-sleep ] || . /on-sleep\n")):
        node.program(name, text)
    node.write("/opt/etcd", "#!/bin/sh\necho up\n/bin/sleep 60\n")
    says(node)
    with running(node, f"exec /opt/etcd --advertise-client-urls={URL}"):
        yield node


def restore_as_documented(machine: Machine, backup: str) -> None:
    """Run the commands with which the manual restores /etc/kubernetes."""
    page = (Path(__file__).parents[3] / "docs/guides/recovery.md").read_text()
    commands = page.partition("    systemctl stop kubelet\n")[2].partition("\n\n")[0]
    machine.must("set -e\n" + commands.replace("BACKUP", backup))
