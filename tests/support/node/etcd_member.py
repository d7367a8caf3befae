"""A control plane node with a stand-in for a running etcd member."""

import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.support.node.machine import Machine

URL = "https://10.99.0.11:2379"
MANIFEST = f"""\
apiVersion: v1
kind: Pod
metadata:
  annotations:
    kubeadm.kubernetes.io/etcd.advertise-client-urls: {URL}
  name: etcd
  namespace: kube-system
spec:
  containers:
  - command:
    - etcd
    - --advertise-client-urls={URL}
    - --listen-client-urls=https://127.0.0.1:2379,{URL}
    image: registry.example.com:5000/k8s/etcd:3.6.5-0
    imagePullPolicy: IfNotPresent
    name: etcd
    volumeMounts:
    - mountPath: /var/lib/etcd
      name: etcd-data
  hostNetwork: true
  volumes:
  - hostPath:
      path: /var/lib/etcd
    name: etcd-data
status: {{}}
"""
SIDECAR = "  containers:\n  - image: registry.example.com/sidecar:1\n    name: sidecar\n"
ETCDCTL = """\
#!/bin/sh
case "$*" in
    *"member list"*) echo '{"members":[{"ID":10,"name":"cp1"}]}' ;;
    *"alarm list"*) echo '{}' ;;
    *"--endpoints https://10.99.0.11:2379 "*"endpoint status"*"-w json")
        [ ! -e /etcd-hangs ] || exec sleep 60
        echo '[{"Status":{"header":{"member_id":10},"version":"3.6.5","dbSize":1,"leader":10,"raftIndex":7,"raftAppliedIndex":7}}]' ;;
    *) exit 9 ;;
esac
"""  # noqa: E501 - one line of JSON


@pytest.fixture
def etcd(bare: Machine) -> Iterator[Machine]:
    """A node with an etcd manifest, and a stand-in for etcd."""
    bare.write("/etc/kubernetes/manifests/etcd.yaml", MANIFEST)
    bare.program("etcdctl", ETCDCTL)
    bare.write("/opt/etcd", "#!/bin/sh\necho up\nsleep 30\n")
    with running(bare, "https://10.0.0.9:2379"):
        yield bare


@contextmanager
def running(machine: Machine, url: str, *flags: str) -> Iterator[None]:
    """Run an etcd process that advertises this address."""
    # As on a node, the manifest is clearly older than the process, whose start time has a resolution of 10 ms.
    time.sleep(0.3)  # noqa: TID251 - the age of the files is the condition
    program = machine.command("/opt/etcd", f"--advertise-client-urls={url}", *flags)
    with subprocess.Popen(program, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        process.stdout.readline()
        yield
        process.kill()
