"""The lab's network: a bridge, a virtual link for each node, and a network namespace for each container."""

import json
from pathlib import Path

from tests.lab.disk import mounts
from tests.lab.host import run
from tests.lab.spec import API_PORT, GATEWAY, IPV6_GATEWAY, Node, Spec

PREFIX = "ucp-"
BRIDGE = f"{PREFIX}lab"
NAMESPACES = Path("/run/netns")
# the preference of the routing rules that block ssh; nothing else on this machine uses it
PREFERENCE = "10990"


def namespace(node: str) -> str:
    """The network namespace of a node."""
    return f"{PREFIX}{node}"


def outer_end(node: str) -> str:
    """The end of a node's link that is attached to the bridge."""
    return f"{PREFIX}{node}"


def make_bridge(*, ipv6: bool = False) -> None:
    """Create the bridge with the address of the lab's services."""
    _ip(f"link add {BRIDGE} type bridge\naddr add {GATEWAY}/24 dev {BRIDGE}\nlink set {BRIDGE} up")
    if ipv6:
        _ip(f"addr add {IPV6_GATEWAY}/64 dev {BRIDGE} nodad")


def plug(spec: Spec, node: Node) -> None:
    """Create a node's link. For containers, also create a namespace and routes to the pods of other nodes."""
    name, outer = namespace(node.name), outer_end(node.name)
    if node.virtual:  # the machine configures its own end
        _ip(f"tuntap add dev {outer} mode tap\nlink set {outer} master {BRIDGE} up")
        return
    run(["ip", "netns", "add", name])
    cable = f"link add {outer} type veth peer name eth0 address {node.hardware_address} netns {name}"
    _ip(f"{cable}\nlink set {outer} master {BRIDGE} up")
    lines = ["link set lo up", "link set eth0 up"]
    for own in spec.in_each_family(node):
        address = f"{own.address}/64 nodad" if own.ipv6 else f"{own.address}/24"
        lines += [f"addr add {address} dev eth0", f"route add default via {own.gateway}"]
    if not spec.has_own_cni:
        others = (one for other in spec.nodes if other != node for one in spec.in_each_family(other))
        lines += [f"route add {other.pods} via {other.address}" for other in others]
    _ip("\n".join(lines), "-n", name)


def add_nat_router(spec: Spec, node: Node, address: str) -> None:
    """Give a node a second address that is not on the node itself, like a cloud's public address."""
    name = namespace("nat")
    run(["ip", "netns", "add", name])
    _ip(f"link add {name} type veth peer name eth0 netns {name}\nlink set {name} master {BRIDGE} up")
    routes = (f"route add {one.pods} via {one.address}" for one in spec.nodes)
    _ip("\n".join((f"addr add {address}/24 dev eth0", "link set eth0 up", *routes)), "-n", name)
    # kube-proxy gives a connection any source port above 1023. If the node connects to its own API server from that
    # server's port, and the router keeps the port, the packets look like replies, and the client talks to itself.
    translate = f"""
        echo 1 >/proc/sys/net/ipv4/ip_forward
        iptables -t nat -A PREROUTING -d {address} -j DNAT --to-destination {node.address}
        iptables -t nat -A POSTROUTING -p tcp --sport {API_PORT} -j MASQUERADE --to-ports 32768-60999
        iptables -t nat -A POSTROUTING -j MASQUERADE
    """
    run(["ip", "netns", "exec", name, "sh", "-ec", translate])


def unplug(node: str) -> None:
    """Remove a node's namespace and link."""
    if outer_end(node) in links():
        # the kernel may be removing it already, with the container at its other end
        deleted = run(["ip", "link", "del", outer_end(node)], check=False)
        if outer_end(node) in links():
            deleted.check()
    if namespace(node) in namespaces():
        run(["ip", "netns", "del", namespace(node)])


def remove() -> None:
    """Remove all links, namespaces and routing rules of the lab."""
    for _ in rules():
        run(["ip", "rule", "del", "pref", PREFERENCE])
    for link in links():
        run(["ip", "link", "del", link])
    for name in namespaces():
        run(["ip", "netns", "del", name])
    # When it creates the first namespace, ip bind-mounts the directory on itself, which only the mount table shows.
    # A separate file system there isolates this lab's namespaces from another lab's, and has to stay.
    mounted_on_itself = NAMESPACES in mounts(NAMESPACES.parent) and not NAMESPACES.is_mount()
    if mounted_on_itself and not any(NAMESPACES.iterdir()):
        run(["umount", NAMESPACES])
        NAMESPACES.rmdir()


def cut(node: str) -> None:
    """Take a node's link down."""
    run(["ip", "link", "set", outer_end(node), "down"])


def mend(node: str) -> None:
    """Bring a node's link up again."""
    run(["ip", "link", "set", outer_end(node), "up"])


def swallow_ssh(address: str) -> None:
    """Drop all packets from this machine to a node's ssh port. The cluster's own traffic is not affected."""
    run(["ip", "rule", "add", "pref", PREFERENCE, "to", address, "ipproto", "tcp", "dport", "22", "blackhole"])
    # close open connections, because ssh takes a minute to time out on an unresponsive one
    run(["ss", "--kill", "dst", address, "dport", "=", "22"])


def let_ssh_through(address: str) -> None:
    """Remove the rule that blocks ssh to a node."""
    run(["ip", "rule", "del", "pref", PREFERENCE, "to", address, "ipproto", "tcp", "dport", "22"])


def rules() -> list[str]:
    """The lab's routing rules on this machine."""
    return [line for line in run(["ip", "rule", "show"]).out.splitlines() if line.startswith(f"{PREFERENCE}:")]


def links() -> list[str]:
    """The lab's network links on this machine."""
    names = (str(link["ifname"]) for link in json.loads(run(["ip", "-json", "link", "show"]).out))
    return [name for name in names if name.startswith(PREFIX)]


def namespaces() -> list[str]:
    """The lab's network namespaces."""
    return sorted(path.name for path in NAMESPACES.glob(f"{PREFIX}*"))


def _ip(batch: str, *options: str) -> None:
    run(["ip", *options, "-batch", "-"], stdin=batch + "\n")
