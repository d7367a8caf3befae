"""Finds the control plane that holds the endpoint's virtual IP. It can move at any time, so no plan pins it."""

from kubectl_upgrade.model.cluster.endpoint import EndpointSeen
from kubectl_upgrade.model.facts import Facts


def holders(facts: Facts) -> dict[str, EndpointSeen]:
    """Control planes that have the address, by name: none behind a load balancer, and normally at most one."""
    seen = ((name, host.endpoint) for name, host in facts.control_plane_hosts.items())
    return {name: endpoint for name, endpoint in seen if isinstance(endpoint, EndpointSeen) and endpoint.virtual_ip}
