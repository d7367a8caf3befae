"""Checks that report when control planes cannot be restarted in the fastest way, and why."""

from collections.abc import Iterator, Sequence

from kubectl_upgrade.checks.access.node_access import lacks_control_plane
from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering_nodes
from kubectl_upgrade.decisions.kubelet_endpoint import endpoint_helps, endpoint_obstacle, one_restart_obstacle
from kubectl_upgrade.model.cluster.apiserver import ConnectionHold
from kubectl_upgrade.model.cluster.kubeadm_config import AddOns
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version


@Check(
    levels=(Level.INFO,),
    reads=("kubeadm_config", "nodes", "static_pods"),
    on_nodes=("rendered", "endpoint"),
    only_upgrades=True,
    only_if=("planning",),
)
def one_restart(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Each control plane can be upgraded together with its kubelet, in one restart.

    kubeadm replaces etcd, kube-apiserver, kube-controller-manager and kube-scheduler one at a time, and a kubelet of a
    new minor version later restarts all of them again. Requests fail during each restart. A plan avoids this if the new
    kubelet will connect only to the new API server on its own node, and never to an older one. Otherwise the plan uses
    kubeadm's standard procedure.
    """
    if not context.one_restart or not context.restarts_control_planes or lacks_control_plane(facts):
        return
    for obstacle, hops in _one_restart_obstacles(facts, context.versions).items():
        where = "" if len(hops) == len(context.versions) else f" in the upgrade to {' and '.join(map(str, hops))}"
        unheld = ", without holding connections" if len(facts.control_planes) == 1 else ""
        message = f"kubeadm restarts the components of each control plane one at a time{where}{unheld}: {obstacle}"
        yield Finding(Level.INFO, message)


def _one_restart_obstacles(facts: Facts, versions: Sequence[Version]) -> dict[str, list[Version]]:
    """Map each reason that prevents a single restart to the target versions of the affected hops."""
    hops: dict[str, list[Version]] = {}
    for to in versions:
        obstacle = one_restart_obstacle(facts, to)
        if obstacle:
            hops.setdefault(obstacle, []).append(to)
    return hops


@Check(
    levels=(Level.INFO,),
    reads=("kubeadm_config", "nodes", "static_pods"),
    on_nodes=("endpoint", "rendered"),
    only_if=("planning",),
)
def kubelets_via_endpoint(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Control plane kubelets can use the cluster's endpoint while kubeadm replaces their local API server.

    Since 1.33, the kubelet on a control plane node connects only to the API server on the same node. While etcd is
    being replaced there, kubeadm waits for the kubelet, the kubelet waits for its API server, and the Node becomes
    NotReady. A plan avoids this by temporarily pointing these kubelets at the cluster's endpoint. If that is not
    possible, the upgrade still works but takes longer.
    """
    if context.same_version or not context.restarts_control_planes or lacks_control_plane(facts):
        return
    if context.one_restart and not _one_restart_obstacles(facts, context.versions):
        return  # kubeadm replaces nothing
    obstacle = endpoint_obstacle(facts) if endpoint_helps(facts) else None
    if obstacle:
        message = f"kubeadm takes a minute or two longer on each control plane: {obstacle.why}"
        yield Finding(Level.INFO, message, node=obstacle.node)


@Check(levels=(Level.INFO,), reads=("nodes", "add_ons"), on_nodes=("host", "connection_hold"), only_if=("planning",))
def connection_hold(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """A single control plane can make clients wait while its API server restarts.

    This needs nftables, or else iptables with the `time` match, which the kernels of RHEL and its derivatives lack. It
    also needs a stacked etcd and the default endpoint reconciler. Otherwise the plan does not set `holdConnections`.
    Requests then fail during the restart, and controllers that use leader election may restart too.

    With kube-proxy in IPVS mode, pods on the control plane node bypass the firewall rules. Their requests fail, and the
    starting API server may briefly answer them with 403. Clients on other machines still wait.
    """
    if not context.restarts_control_planes:
        return
    ipvs = isinstance(facts.add_ons, AddOns) and facts.add_ons.kube_proxy_mode == "ipvs"
    for node, host in answering_nodes(facts):
        hold = host.connection_hold
        if isinstance(hold, Unknown) and not hold.needed:
            continue
        obstacle = hold.reason if isinstance(hold, Unknown) else hold.obstacle
        if obstacle:
            message = f"requests fail while the API server restarts, because connections cannot be held: {obstacle}"
            lacks_nft = obstacle.startswith("nft is not installed")
            fix = "install the package nftables on this node, then make a new plan" if lacks_nft else ""
            yield Finding(Level.INFO, message, node=node.name, fix=fix)
        elif isinstance(hold, ConnectionHold) and ipvs:
            # Do not set `node` here. Plan.holds_local_pods recognizes this finding as the only one of this check
            # without a node, and stored plans depend on that.
            message = f"kube-proxy is in IPVS mode, so requests of pods on {node.name} fail while the API restarts"
            yield Finding(Level.INFO, message)
