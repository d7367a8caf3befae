"""Which of the node's Unix sockets a trial's API server can connect to."""

import pytest

from tests.node.manifests import manifest
from tests.support.node.etcd_backup import running
from tests.support.node.machine import KEEP

FLAGS = (
    "--egress-selector-config-file=/sockets/egress.yaml",
    "--encryption-provider-config=/sockets/encryption.yaml",
    "--service-account-signing-endpoint=/sockets/signer",
)
VOLUME = """\
    volumeMounts: [{name: sockets, mountPath: /sockets, readOnly: READ_ONLY}]
  volumes: [{name: sockets, hostPath: {path: /sockets}}]
"""
EGRESS = """\
egressSelections:
- name: NAME
  connection: {proxyProtocol: GRPC, transport: {uds: {udsName: /sockets/tunnel}}}
"""
LISTEN = """\
import signal, socket
servers = {name: socket.socket(socket.AF_UNIX) for name in ("kms", "signer", "tunnel")}
for name, server in servers.items():
    server.bind(f"/sockets/{name}")
    server.listen()
print("up", flush=True)
signal.pause()
"""
CONNECT = """\
import socket
for name in ("kms", "signer", "tunnel"):
    if socket.socket(socket.AF_UNIX).connect_ex(f"/trial/kube-apiserver/root/sockets/{name}") == 0:
        print(name)
"""
TRIAL = f"""UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include trial-data trial-sockets
trial_dir=/trial
mount_image() {{ :; }}
not_tried() {{ echo skipped; exit; }}
mkdir /trial && mount -t tmpfs tmpfs /trial && add_pod kube-apiserver /manifest &&
    build_pod_root kube-apiserver image && close_sockets kube-apiserver && python3 /connect.py
"""


@pytest.mark.parametrize(
    ("read_only", "egress", "expected"),
    [("true", "cluster", "kms signer"), ("false", "cluster", "kms signer"), ("false", "etcd", "skipped")],
)
def test_a_trial_has_no_tunnel_into_the_live_cluster(bare, read_only, egress, expected):
    bare.must("mkdir /sockets && mount -t tmpfs tmpfs /sockets")
    bare.write("/manifest", manifest("kube-apiserver", *FLAGS) + VOLUME.replace("READ_ONLY", read_only))
    bare.write("/sockets/egress.yaml", EGRESS.replace("NAME", egress))
    bare.write("/sockets/encryption.yaml", 'resources: [{providers: [{kms: {endpoint: "unix:///sockets/kms"}}]}]')
    for path, text in {"/listen.py": LISTEN, "/connect.py": CONNECT, "/trial.sh": TRIAL}.items():
        bare.write(path, text)
    with running(bare, "exec python3 /listen.py"):
        assert bare.must("unshare --mount --net sh /trial.sh").split() == expected.split()
