"""Tells a broken pod network from a NetworkPolicy, by the test pod's result and the node's network pods.

Neither is enough alone: a policy may isolate the test pod, and an unready CNI pod may leave the network working.
"""

from collections.abc import Iterable, Iterator, Mapping

from kubectl_upgrade.engine.try_pod.pod_start import PodStart
from kubectl_upgrade.model.cluster.network import PodNetwork
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.text.formatting import natural_sort_key, some_of

# the errors of so many nodes are quoted
_QUOTED = 3


def without_network(starts: Mapping[str, PodStart], network: Maybe[PodNetwork], names: Iterable[str]) -> dict[str, str]:
    """Return the nodes whose network pods are not Ready, each with the evidence.

    A node is left out if its test pod had a network anyway, or if it is full.
    """
    evidence: dict[str, str] = {}
    if isinstance(network, Unknown):
        return evidence
    for name in names:
        start, faults = starts.get(name, PodStart("untested")), "; ".join(network.faults_on(name))
        if faults and not start.has_network and start.result != "full":
            evidence[name] = f"{faults}, and a test pod {start.network_error}" if start.network_error else faults
    return evidence


def network_warnings(starts: Mapping[str, PodStart], network: Maybe[PodNetwork]) -> Iterator[str]:
    """Report the test pods that had no network, and whether that is excused."""
    names = sorted((name for name, start in starts.items() if start.network_error), key=natural_sort_key)
    if broken := without_network(starts, network, names):
        yield f"warning: new pods have no network on these nodes; repair or cordon them:\n{by_node(broken)}"
    if others := [name for name in names if name not in broken]:
        yield (
            f"warning: on {some_of(others)}, a test pod {starts[others[0]].network_error}. {_explanation(network)}. "
            "try-pod will skip what has failed"
        )


def _explanation(network: Maybe[PodNetwork]) -> str:
    if isinstance(network, Unknown):
        return f"The network may be broken, but its pods could not be read: {network.reason}"
    if network.dns_pods and len(network.unready_dns) == network.dns_pods:
        return "CoreDNS has no Ready pod"
    if all(daemon.is_proxy for daemon in network.daemons):
        return "A NetworkPolicy may be the cause, but check the CNI plugin too, because its pods were not recognized"
    return "The network pods there are Ready, so a NetworkPolicy is the likely cause"


def by_node(errors: Mapping[str, str]) -> str:
    """An indented line for each of the first nodes, and one that names the others."""
    names = list(errors)
    lines = [f"  {name}: {errors[name]}" for name in names[:_QUOTED]]
    if names[_QUOTED:]:
        lines.append(f"  also failed: {some_of(names[_QUOTED:])}")
    return "\n".join(lines)
