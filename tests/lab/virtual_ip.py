"""keepalived holds the endpoint's address on one of the control planes, in place of the load balancer.

It has no health check and the first control plane preempts the others, which is the hardest case for an upgrade: the
address stays with a stopped API server, and returns as soon as keepalived starts.
"""

import json
from pathlib import Path

from tests.lab import images, registry, rootfs
from tests.lab.cache import Cache
from tests.lab.place import Place
from tests.lab.spec import VIRTUAL_IP, Node, Role, Spec
from tests.lab.ssh import Ssh

CONFIGURATION = "/etc/keepalived/keepalived.conf"
MANIFEST = "/etc/kubernetes/manifests/keepalived.yaml"
PROGRAM = "usr/sbin/keepalived"
_INSTANCE = """\
vrrp_instance endpoint {{
  state BACKUP
  interface eth0
  virtual_router_id 51
  priority {priority}
  advert_int 1
  virtual_ipaddress {{
    {address}/32
  }}
}}
"""


def with_keepalived(cache: Cache, root: Path) -> Path:
    """The root file system with Debian's keepalived. Its service starts on nodes that have a configuration."""
    return rootfs.extend(cache, root, ("keepalived",), "systemctl enable keepalived\n")


def files(node: Node) -> dict[str, str]:
    """The configuration of a control plane."""
    if node.role is not Role.CONTROL_PLANE:
        return {}
    return {CONFIGURATION.lstrip("/"): _INSTANCE.format(priority=200 - node.number, address=VIRTUAL_IP)}


def holders(place: Place, spec: Spec) -> list[str]:
    """The control planes that have the address now."""
    ssh = Ssh(place)
    names = (node.name for node in spec.control_plane_nodes)
    return [name for name in names if ssh.run(name, f"ip -o address show to {VIRTUAL_IP}").out]


def use_static_pods(place: Place, spec: Spec, cache: Cache) -> None:
    """Replace the service by a static pod. Like kube-vip's, it mounts admin.conf as a file."""
    image = images.of_program(cache, place.rootfs.resolve(), PROGRAM)
    registry.push(image)
    mounted = {"configuration": CONFIGURATION, "kubeconfig": "/etc/kubernetes/admin.conf"}
    container = {
        "name": "keepalived",
        "image": f"{images.SOURCE_REGISTRY}{image.name}:{image.tag}",
        "args": ["--dont-fork", "--log-console", "--vrrp", "--pid=/tmp/main.pid", "--vrrp_pid=/tmp/vrrp.pid"],
        "securityContext": {"capabilities": {"add": ["NET_ADMIN", "NET_RAW"]}},
        "volumeMounts": [{"name": name, "mountPath": path} for name, path in mounted.items()],
    }
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "keepalived", "namespace": "kube-system"},
        "spec": {
            "hostNetwork": True,
            "containers": [container],
            "volumes": [{"name": name, "hostPath": {"path": path}} for name, path in mounted.items()],
        },
    }
    for node in spec.control_plane_nodes:
        write = f"cat >{MANIFEST} <<'END'\n{json.dumps(pod, indent=1)}\nEND\n"
        started = "until pgrep -x keepalived; do sleep 0.2; done"
        Ssh(place).run(node.name, f"set -e\nsystemctl disable --now keepalived\n{write}{started}")
