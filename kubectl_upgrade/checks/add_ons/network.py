"""Checks the pods on which the network of all other pods depends."""

from collections.abc import Iterator

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import several, some_of


@Check(levels=(Level.WARN,), reads=("nodes", "network"), all_nodes=True)
def network_pods(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The pods of the CNI plugin, kube-proxy and CoreDNS are Ready.

    While they are down, Nodes can stay Ready and running pods keep their network, but the pods that a drain moves may
    reach nothing. The check only warns, because the network can also work despite an unready pod. Before its first
    change, `apply` decides that with the test pod of take-pod-baseline.
    """
    network = facts.network
    if isinstance(network, Unknown):
        return
    consequence = ""
    if context.drained(facts.nodes) and not context.rollback:
        consequence = "; `apply` does not start if evicted pods would have no network"
    for daemon in network.daemons:
        # nodes-ready reports the others
        if names := [node.name for node in facts.nodes if node.ready and node.name in daemon.unready]:
            yield Finding(
                Level.WARN,
                f"DaemonSet {daemon} has no Ready pod on {len(names)} of {several(daemon.desired, 'node')} "
                f"({some_of(names)}), so new pods there may have no network: {daemon.unready[names[0]]}",
                fix=f"{_repair(daemon.namespace)}{consequence}",
            )
    if network.unready_dns:
        ready = network.dns_pods - len(network.unready_dns)
        message = f"CoreDNS has {ready} of {several(network.dns_pods, 'pod')} Ready: {network.unready_dns[0]}"
        yield Finding(Level.WARN, message, fix=_repair("kube-system"))


def _repair(namespace: str) -> str:
    return f"find the cause with `kubectl -n {namespace} events` and `kubectl -n {namespace} logs POD`, and repair it"
