"""Decides which API server the kubelets of control planes may use during an upgrade. Two ways to upgrade depend on it.

- In one restart: the kubelet is replaced together with its control plane, if it cannot reach an older API server.
- Via the endpoint: the kubelet uses the cluster's endpoint while kubeadm replaces the API server on its own node.
"""

from typing import NamedTuple

from kubectl_upgrade.model.cluster.endpoint import EndpointSeen, host_and_port, is_one_of, join_host_port
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version

_GATE = "ControlPlaneKubeletLocalMode"
# from this version on, kubeadm configures a control plane's kubelet to use the API server on the same node
_LOCAL_SINCE = Version(1, 33, 0)
_MAY_MEET_OLDER = "control plane kubelets use the cluster's endpoint, where they may reach an older API server"
# the first kubeadm that can render its manifests in a dry run
_RENDERS_SINCE = Version(1, 32, 0)


def one_restart_obstacle(facts: Facts, to: Version) -> str:  # noqa: PLR0911 - one return for each obstacle
    """Why kubeadm must replace the static pods one at a time in an upgrade to `to`; empty if one restart is possible.

    A kubelet must not be newer than the API server that it uses, so it can only be upgraded early if that is the API
    server on its own node.
    """
    if to < _LOCAL_SINCE:
        return f"before {_LOCAL_SINCE.line}, {_MAY_MEET_OLDER}"
    if any(_GATE in given.off for given in facts.kubeadm_config.given):
        return f"because kubeadm-config disables {_GATE}, {_MAY_MEET_OLDER}"
    for node in facts.control_planes:
        host = facts.hosts.get(node.name)
        if not isinstance(host, HostFacts):
            return f"could not render kubeadm's manifests on {node.name}"
        if isinstance(host.rendered, Unknown):
            return f"could not render kubeadm's manifests on {node.name}: {host.rendered.reason}"
        if host.rendered.skipped and host.rendered.kubeadm >= _RENDERS_SINCE:
            return f"{node.name}: {host.rendered.skipped}"
        server = _other_server(facts, node, host)
        if server and len(facts.control_planes) > 1:
            return f"the kubelet of {node.name} uses {server}, where it may reach an older API server"
    return ""


def _other_server(facts: Facts, node: NodeObject, host: HostFacts) -> str:
    """The server that this node's kubelet keeps using after the upgrade, if that is not the node's own. kubeadm only
    replaces the cluster's endpoint.
    """
    seen = host.endpoint
    if isinstance(seen, Unknown) or seen.kubelet == seen.endpoint:
        return ""
    advertised = (host_and_port(pod.advertised) for pod in facts.static_pods if pod.node == node.name)
    own = {node.internal_ip, *(address[0] for address in advertised if address)}
    server = host_and_port(seen.kubelet)
    return "" if server and server[0] in own else seen.kubelet


def makes_kubelets_local(facts: Facts, to: Version) -> bool:
    """Whether an upgrade to `to` moves the kubelets of control planes from the endpoint to their own API servers."""
    return to >= _LOCAL_SINCE and not any(_GATE in given.off for given in facts.kubeadm_config.given)


def uses_own_api_server(facts: Facts, node: NodeObject, *, is_switched: bool) -> bool | None:
    """Whether a control plane's kubelet can reach only the API server on its node. None if that is not known.

    `is_switched`: kubeadm will have replaced the endpoint in its kubelet.conf.
    """
    if len(facts.control_planes) == 1:
        return True
    seen = _seen(facts)[node.name]
    if isinstance(seen, Unknown) or not (server := host_and_port(seen.kubelet)):
        return None
    if seen.kubelet == seen.endpoint and is_switched:
        return True
    advertised = (host_and_port(pod.advertised) for pod in facts.static_pods if pod.node == node.name)
    address, port = next(filter(None, advertised), (node.internal_ip, server[1]))
    if server[1] != port:
        return False  # a load balancer, even if it runs on this node
    if seen.kubelet == seen.endpoint:
        return seen.own and not seen.virtual_ip
    return is_one_of(server[0], (node.name, node.internal_ip, address))


class Obstacle(NamedTuple):
    """Why kubelets cannot use the endpoint."""

    why: str
    node: str | None = None
    """the only node that has the problem"""


def may_use_endpoint(facts: Facts) -> bool:
    """Whether the cluster's endpoint helps the kubelets, and every control plane can use it."""
    return endpoint_helps(facts) and endpoint_obstacle(facts) is None


def endpoint_helps(facts: Facts) -> bool:
    """Whether another API server can take over, and at least one kubelet is, or may be, using only its local one."""
    if facts.kubeadm_config.etcd != "stacked" or len(facts.control_planes) == 1:
        return False
    return any(isinstance(seen, Unknown) or seen.kubelet != seen.endpoint for seen in _seen(facts).values())


def endpoint_obstacle(facts: Facts) -> Obstacle | None:
    """The first reason why a control plane cannot use the endpoint; None if all of them can."""
    endpoint = facts.kubeadm_config.control_plane_endpoint
    parts = host_and_port(endpoint)
    if parts is None:
        return Obstacle(f"controlPlaneEndpoint {endpoint} is not a valid host and port")
    nodes = facts.control_planes
    if is_one_of(parts[0], (word for node in nodes for word in (node.name, node.internal_ip))):
        return Obstacle(
            f"controlPlaneEndpoint {endpoint} is the address of a single control plane, not of a load balancer"
        )
    views = _seen(facts)
    for name, seen in views.items():
        why = _why_unusable(seen, join_host_port(*parts))
        if why:
            return Obstacle(why, name)
    # one node may hold a virtual IP at the moment: the action checks this again on each node
    if all(isinstance(seen, EndpointSeen) and seen.own for seen in views.values()):
        return Obstacle(f"controlPlaneEndpoint {endpoint} is a local address on every control plane")
    return None


def _seen(facts: Facts) -> dict[str, Maybe[EndpointSeen]]:
    """The endpoint as each control plane sees it."""
    hosts = {node.name: facts.hosts.get(node.name, Unknown("not probed")) for node in facts.control_planes}
    return {name: host if isinstance(host, Unknown) else host.endpoint for name, host in hosts.items()}


def _why_unusable(seen: Maybe[EndpointSeen], endpoint: str) -> str:
    """Why this node's kubelet cannot use the endpoint; empty if it can."""
    if isinstance(seen, Unknown):
        return f"could not check controlPlaneEndpoint {endpoint} from this node: {seen.reason}"
    if seen.endpoint != endpoint:
        return f"admin.conf uses {seen.endpoint} instead of controlPlaneEndpoint {endpoint}"
    return "" if seen.ready else f"controlPlaneEndpoint {endpoint} is not reachable from this node: {seen.said}"
