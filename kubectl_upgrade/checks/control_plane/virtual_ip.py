"""The check of the virtual IP of the cluster's endpoint."""

from collections.abc import Iterator, Mapping

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering_nodes, finding_on
from kubectl_upgrade.decisions.virtual_ip import holders
from kubectl_upgrade.model.cluster.endpoint import EndpointSeen
from kubectl_upgrade.model.facts import Facts


@Check(levels=(Level.WARN, Level.INFO), reads=("nodes",), on_nodes=("host", "endpoint"))
def virtual_ip(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The endpoint's virtual IP can be moved to another control plane before an API server stops.

    With a virtual IP, no load balancer routes clients away from a stopped API server, so their requests fail until it
    is ready again. The control plane that holds the address is therefore upgraded last. If a node holds the address
    when its API server is about to stop, it suspends kube-vip or keepalived so that another node takes over. This works
    for static pods and for keepalived.service, but not for a DaemonSet.

    With BGP, every control plane announces the address. kube-vip withdraws the route of a stopped API server only if
    its health check is configured (https://github.com/kube-vip/kube-vip/pull/1498).
    """
    if len(facts.control_planes) == 1 or not context.restarts_control_planes:
        return
    holding = holders(facts)
    yield from _several_holders(holding)
    if len(holding) == 1:
        for name, seen in holding.items():
            yield _only_holder(name, seen)
    announcing = [
        node.name
        for node, host in answering_nodes(facts)
        if isinstance(host.endpoint, EndpointSeen)
        and host.endpoint.bgp_without_health_check
        and not host.endpoint.virtual_ip
    ]
    if announcing:
        yield finding_on(
            announcing,
            Level.WARN,
            "kube-vip announces the control plane's address with BGP and has no health check, so some connections to "
            "the API fail while an API server restarts",
            "use kube-vip v1.2.0 or later, and set its control_plane_health_check_address to the /livez URL of the "
            "node's own API server and control_plane_health_check_ca_path to the cluster's CA",
        )


def _only_holder(name: str, seen: EndpointSeen) -> Finding:
    holds = f"holds the endpoint's virtual IP {seen.virtual_ip}, so it is upgraded last"
    if seen.virtual_ip_managers:
        message = f"{holds}. The address moves to another control plane first ({seen.virtual_ip_managers})"
        return Finding(Level.INFO, message, name)
    return Finding(
        Level.WARN,
        f"{holds}. Requests may fail while its API server restarts: the address cannot be moved, because it "
        "is not managed by keepalived.service or by a static pod of kube-vip or keepalived",
        name,
        fix="expect a short outage of the API, or run kube-vip as a static pod instead of a DaemonSet",
    )


def _several_holders(holding: Mapping[str, EndpointSeen]) -> Iterator[Finding]:
    """Warn if several nodes have the virtual IP.

    An address can stay on a node whose kube-vip has stopped (https://github.com/kube-vip/kube-vip/issues/824).
    """
    if len(holding) > 1:
        address = next(iter(holding.values())).virtual_ip
        yield finding_on(
            list(holding),
            Level.WARN,
            f"each of them has the endpoint's virtual IP {address}, so requests may reach a stopped API server",
            "with ARP or VRRP, only the leader of kube-vip or keepalived may have it: remove it from the other nodes "
            "with `ip address del`. With BGP or direct routing, this is expected",
        )
