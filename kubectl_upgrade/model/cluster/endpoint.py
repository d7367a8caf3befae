"""Addresses of nodes, and the endpoint of the API servers, written `host:port`."""

from collections.abc import Iterable
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address, ip_address


@dataclass(frozen=True, slots=True, kw_only=True)
class EndpointSeen:
    """The cluster's endpoint as one control plane sees it (endpoint.sh). Servers are written `host:port`."""

    kubelet: str
    """the server in kubelet.conf"""
    endpoint: str
    """the server in admin.conf, which kubeadm takes from controlPlaneEndpoint"""
    own: bool
    """the endpoint currently routes to this node itself"""
    ready: bool
    """/readyz answered 200 through it"""
    said: str
    """the answer or error when it is not ready"""
    virtual_ip: str = ""
    """the endpoint's address, if that is a virtual IP which this node holds at the moment"""
    virtual_ip_managers: str = ""
    """what an action would suspend to move it: `kube-vip.yaml`, `keepalived.service`"""
    bgp_without_health_check: bool = False
    """kube-vip on this node announces the address with BGP, even while the node's API server is stopped"""


# kubeadm's default port for a controlPlaneEndpoint without one
_PORT = 6443
_HIGHEST_PORT = 65535


def host_and_port(endpoint: str) -> tuple[str, int] | None:
    """Split `k8s.example:6443`, `10.0.0.1` or `[fd00::1]:6443`. None if the text is not an endpoint."""
    host, colon, port = endpoint.rpartition(":")
    if not colon or endpoint.endswith("]"):
        host, port = endpoint, str(_PORT)
    bracketed = host.startswith("[") and host.endswith("]")
    host = host[1:-1] if bracketed else host
    number = int(port) if port.isdecimal() and port.isascii() and not port.startswith("0") else 0
    name = host.replace("-", "").replace(".", "")
    fits = ":" in host and _address(host) is not None if bracketed else name.isalnum() and name.isascii()
    # node actions accept only arguments that begin with a letter or a digit
    return (host, number) if fits and host[0].isalnum() and 0 < number <= _HIGHEST_PORT else None


def join_host_port(host: str, port: int) -> str:
    """Write host and port as a URL does, with brackets around an IPv6 address."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def is_one_of(host: str, names: Iterable[str]) -> bool:
    """Is the host one of these names and addresses, or localhost? Addresses are compared by value, not by spelling."""
    address = _address(host)
    if address is None:
        return host.lower() in {"localhost", *(name.lower() for name in names)}
    if address.is_loopback or address.is_link_local or address.is_unspecified:
        return True
    return address in set(map(_address, names))


def _address(text: str) -> IPv4Address | IPv6Address | None:
    try:
        return address_of(text)
    except ValueError:
        return None


def address_of(text: str) -> IPv4Address | IPv6Address:
    """Parse an IP address. `::ffff:10.0.0.1` becomes 10.0.0.1. ValueError for anything else."""
    address = ip_address(text)
    return address.ipv4_mapped or address if isinstance(address, IPv6Address) else address


def may_be_a_node(text: str) -> bool:
    """Can this be the address of another machine? Loopback, link-local, multicast and 0.0.0.0 cannot."""
    try:
        address = address_of(text)
    except ValueError:
        return False
    return not (address.is_loopback or address.is_multicast or address.is_unspecified or address.is_link_local)
