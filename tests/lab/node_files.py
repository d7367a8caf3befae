"""Files that differ between nodes, such as names, keys and package sources. They are written before the first boot."""

import json
import shutil
import uuid
from pathlib import Path

from tests.lab import audit, authority, hardened, keys, like_ubuntu, registry, virtual_ip, virtual_machine
from tests.lab.add_ons.images import REGISTRIES
from tests.lab.layouts.base import Layout
from tests.lab.place import Place
from tests.lab.spec import GATEWAY, NAMED_ENDPOINT, Node, Role, Spec

OPS = 1000
CONTAINERD = """\
version = 2
[grpc]
  address = "{socket}"
[plugins."io.containerd.grpc.v1.cri"]
  restrict_oom_score_adj = {container}
  sandbox_image = "{pause}"
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "/etc/cni/net.d"
  [plugins."io.containerd.grpc.v1.cri".registry]
    config_path = "/etc/containerd/certs.d"
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
      SystemdCgroup = {machine}
"""


def write(layout: Layout, node: Node, root: Path, pause: str) -> None:
    """Write a node's own files to its root file system. `pause` is the sandbox image of its kubeadm."""
    place, spec = layout.place, layout.spec
    more = virtual_machine.files(spec, node) if node.virtual else {}
    more |= virtual_ip.files(node) if spec.virtual_ip else {}
    more |= {audit.POLICY_FILE.lstrip("/"): audit.POLICY} if spec.audit else {}
    for name, text in {**_texts(spec, node, pause), **more}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    for name, content in layout.files().items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(content)
    if layout.release.crictl:
        shutil.copy(layout.release.crictl, root / "usr/bin")
    host_key = keys.host_key(place, node.name)
    shutil.copy(host_key, root / "etc/ssh/ssh_host_ed25519_key")
    shutil.copy(host_key.with_suffix(".pub"), root / "etc/ssh/ssh_host_ed25519_key.pub")
    public = keys.identity(place).with_suffix(".pub")
    for home, owner in (("root", 0), ("home/ops", OPS)):
        authorized = root / home / ".ssh/authorized_keys"
        shutil.copy(public, authorized)
        shutil.chown(authorized, owner, owner)
    if spec.hardened:
        _harden(place, spec, node, root)


def _harden(place: Place, spec: Spec, node: Node, root: Path) -> None:
    with (root / "etc/hosts").open("a") as hosts:
        hosts.write(f"{GATEWAY} {NAMED_ENDPOINT}\n")
    mirror = root / "etc/containerd/certs.d" / hardened.REGISTRY
    mirror.mkdir()
    (mirror / "hosts.toml").write_text(registry.MIRROR.format(registry.ADDRESS))
    if node == spec.control_plane_nodes[0]:
        authority.install(place, root)
    if node.role is Role.CONTROL_PLANE:
        patches = root / hardened.PATCHES.lstrip("/")
        patches.mkdir(parents=True)
        for name, patch in hardened.PATCH_FILES.items():
            (patches / name).write_text(json.dumps(patch, indent=1))


def _texts(spec: Spec, node: Node, pause: str) -> dict[str, str]:
    hosts = [f"{other.address} {other.name}" for other in spec.nodes]
    kind = {"container": json.dumps(not node.virtual), "machine": json.dumps(node.virtual)}
    texts = {
        "etc/hostname": f"{node.name}\n",
        "etc/hosts": "\n".join(["127.0.0.1 localhost", *hosts]) + "\n",
        "etc/machine-id": uuid.uuid4().hex + "\n",
    }
    for name in ("registry.k8s.io", *REGISTRIES):
        texts[f"etc/containerd/certs.d/{name}/hosts.toml"] = registry.MIRROR.format(registry.ADDRESS)
    if not spec.has_own_cni:
        texts["etc/cni/net.d/10-lab.conflist"] = json.dumps(_pod_network(spec.in_each_family(node)), indent=1)
    if spec.like_ubuntu:
        return texts | like_ubuntu.files(spec.socket, pause, container=not node.virtual)
    return texts | {
        # no name server runs there, so nodes never ask those of this machine
        "etc/resolv.conf": f"nameserver {node.gateway}\n",
        "etc/containerd/config.toml": CONTAINERD.format(socket=spec.socket, pause=pause, **kind),
    }


def _pod_network(families: tuple[Node, ...]) -> dict[str, object]:
    addresses = {
        "type": "host-local",
        "ranges": [[{"subnet": node.pods}] for node in families],
        "routes": [{"dst": "::/0" if node.ipv6 else "0.0.0.0/0"} for node in families],
        "dataDir": "/run/cni/networks",  # a reboot frees all addresses
    }
    bridge = {"type": "bridge", "bridge": "cni0", "isGateway": True, "ipMasq": False, "ipam": addresses}
    ports = {"type": "portmap", "capabilities": {"portMappings": True}}
    return {"cniVersion": "1.0.0", "name": "lab", "plugins": [bridge, ports]}
