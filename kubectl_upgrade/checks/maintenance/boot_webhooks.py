"""Checks that no reboot takes down the network through which a required admission webhook is called."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.decisions.kubelet_endpoint import makes_kubelets_local, uses_own_api_server
from kubectl_upgrade.model.cluster.network import NetworkDaemon
from kubectl_upgrade.model.cluster.webhooks import BootWebhook, Route, policy_patches
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import some_of


class _Deadlock(NamedTuple):
    """How the reboot of one node cuts off a webhook."""

    node: str
    cause: str
    is_certain: bool


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("nodes", "admission", "network", "kubeadm_config", "static_pods"),
    on_nodes=("endpoint",),
    only_if=("reboots",),
)
def webhooks_at_boot(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No required admission webhook has to admit the start of the network through which it is called.

    After a boot, kube-proxy and the CNI plugin need new ServiceAccount tokens. If a webhook with failurePolicy Fail
    intercepts those requests, the rebooted node's API server must call it through a network that is not up yet. That
    deadlocks the only control plane node, and any other whose kubelet uses the API server on its own node, which is
    kubeadm's default since v1.33. It also deadlocks the only node that can run the webhook's pods. A kubelet that
    reaches another API server through a load balancer recovers. If matchConditions or an egress selector may prevent
    the deadlock, the check only warns.
    """
    if isinstance(facts.admission, Unknown) or isinstance(facts.network, Unknown):
        return
    has_proxy = any(daemon.is_proxy for daemon in facts.network.daemons)
    for webhook in facts.admission.at_boot:
        deadlocks = [*_on_control_planes(webhook, facts, context, has_proxy=has_proxy), *_on_own_node(webhook, facts)]
        if deadlocks:
            yield _finding(webhook, [deadlock for deadlock in deadlocks if deadlock.is_certain] or deadlocks)


def _on_control_planes(
    webhook: BootWebhook, facts: Facts, context: CheckContext, *, has_proxy: bool
) -> Iterator[_Deadlock]:
    is_switched = not (context.same_version or context.rollback) and makes_kubelets_local(facts, context.target)
    for node in facts.control_planes:
        uses_own = uses_own_api_server(facts, node, is_switched=is_switched)
        route = webhook.routes.get(node.name, Route.CLUSTER_IP)
        for need in webhook.needs:
            is_on_path = _is_on_path(need.daemon, webhook, route, has_proxy=has_proxy)
            if uses_own is not False and is_on_path is not False:
                cause = (
                    f"must admit {need.request}, but the node's API server cannot reach the webhook's Service "
                    f"{webhook.service} until {need.daemon.name} runs"
                )
                yield _Deadlock(node.name, cause, bool(need.is_certain and uses_own and is_on_path))


def _is_on_path(daemon: NetworkDaemon, webhook: BootWebhook, route: Route, *, has_proxy: bool) -> bool | None:
    """Whether an API server needs the daemon on its own node to call the webhook. None if that is not known."""
    if route is Route.EGRESS_SELECTOR:
        return None
    # without kube-proxy, the CNI plugin implements Services
    if route is Route.CLUSTER_IP and (daemon.is_proxy or not has_proxy):
        return True
    if daemon.is_proxy and webhook.in_pod_network:
        return None  # the CNI plugin may use the Service `kubernetes`
    return webhook.in_pod_network


def _on_own_node(webhook: BootWebhook, facts: Facts) -> Iterator[_Deadlock]:
    if webhook.in_pod_network and any(node.name == webhook.only_node for node in facts.nodes):
        for need in webhook.needs:
            cause = f"must admit {need.request}, but its own pods need that node's network, and can run nowhere else"
            yield _Deadlock(webhook.only_node, cause, need.is_certain and not need.daemon.is_proxy)


def _finding(webhook: BootWebhook, deadlocks: Sequence[_Deadlock]) -> Finding:
    nodes, first = some_of(list(dict.fromkeys(deadlock.node for deadlock in deadlocks))), deadlocks[0]
    (ignore,) = policy_patches([(webhook.configuration, webhook.name)], "Ignore")
    return Finding(
        Level.BLOCKER if first.is_certain else Level.WARN,
        f"{nodes} {'would' if first.is_certain else 'may'} not recover from a reboot: the required webhook "
        f'"{webhook.name}" {first.cause}',
        fix="exclude that request from the webhook, which also protects against unplanned reboots; or let the API "
        f"server skip the webhook, and restore failurePolicy Fail after the run: {ignore}",
    )
