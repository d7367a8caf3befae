"""Checks of the state of nodes, and of nodes that the plan does not upgrade."""

from collections.abc import Iterator, Sequence

from kubectl_upgrade.advice.continuing import plan_command
from kubectl_upgrade.advice.lost_nodes import DELETE_NODE
from kubectl_upgrade.causes import first_cause
from kubectl_upgrade.checks.access.node_access import is_down, last_resort
from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering_nodes, systems
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.cluster.placement import CORDON_TAINT
from kubectl_upgrade.model.facts import Facts, HostFacts, Kubelet
from kubectl_upgrade.model.host.health import Health
from kubectl_upgrade.model.host.system import Host, System
from kubectl_upgrade.model.names import CORDON_ANNOTATION
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import KUBELET_MAY_LAG, Version, lag_problem
from kubectl_upgrade.text.formatting import several, some_of


@Check(levels=(Level.BLOCKER,), reads=("nodes",), on_nodes=("health",), mandatory=True, blocks_only_before_start=False)
def nodes_ready(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """Every node is Ready.

    An upgrade takes nodes out of service. If another node is already down, the remaining nodes may not have enough
    capacity for the evicted pods, or etcd may lose its quorum. If ssh reaches the node, the finding names the first
    component that is broken there, with its last error. If ssh does not, nodes-reachable reports the node.
    """
    for node in facts.linux:
        if node.ready or is_down(facts, node):
            continue
        health = facts.host_of(node.name).health
        if isinstance(health, Health) and (cause := first_cause(node.name, health)):
            without = "" if node.control_plane else f". To plan without the node, add --exclude {node.name}"
            yield Finding(Level.BLOCKER, f"is not Ready: {cause.message}", node.name, cause.fix + without)
        else:
            without = "" if node.control_plane else f", or plan without it: --exclude {node.name}"
            fix = f"check `kubectl describe node {node.name}` and repair the node{without}"
            yield Finding(Level.BLOCKER, "is not Ready", node.name, fix + last_resort(facts, node))


# kubeadm's unit restarts a kubelet after 10 s, and a kubelet that fails does so within seconds
_STEADY_SECONDS = 60
# fewer restarts are harmless: at boot a kubelet may start before its container runtime
_RESTARTS_OF_A_LOOP = 3


@Check(levels=(Level.BLOCKER, Level.WARN, Level.INFO), reads=("nodes",), on_nodes=("host", "kubelet", "system"))
def kubelet_steady(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """No kubelet is down or crash-looping.

    A Node stays Ready for 40 s after its kubelet has died, and even longer if a crash-looping kubelet reports its
    status between crashes. The upgrade would then start on a broken node. Restarts only count as a crash loop if the
    last one was recent, because systemd's counter also includes restarts from long ago.
    """
    for node, host in answering_nodes(facts):
        if not node.ready:
            continue  # nodes-ready reports it
        unsteady = _unsteady(host, control_plane=node.control_plane)
        if unsteady:
            level, message = unsteady
            fix = (
                f"check `journalctl -u kubelet -n 50` on {node.name}; plan again after the kubelet has run for a minute"
            )
            yield Finding(level, message, node.name, fix)


def _unsteady(host: HostFacts, *, control_plane: bool) -> tuple[Level, str] | None:
    """The level and message of a finding; None if the kubelet is running normally."""
    kubelet = host.kubelet
    if not isinstance(kubelet, Kubelet):
        # node-answers reports this for control planes
        return None if control_plane else (Level.BLOCKER, f"could not query the kubelet: {kubelet.reason}")
    said = f"; last log line: {kubelet.last_lines[-1]}" if kubelet.last_lines else ""
    since = host.system.kubelet_seconds if isinstance(host.system, System) else None
    if not kubelet.active:
        return Level.BLOCKER, f"the kubelet is not running; restarts by systemd: {kubelet.restarts}{said}"
    if kubelet.restarts and since is not None and since < _STEADY_SECONDS:
        message = f"systemd restarted the kubelet within the last minute; restarts: {kubelet.restarts}{said}"
        return _restart_level(kubelet), message
    # only a warning: the Node is Ready, so the kubelet may just be slow
    return None if kubelet.healthy else (Level.WARN, f"the kubelet's health check does not pass{said}")


def _restart_level(kubelet: Kubelet) -> Level:
    """How serious a recent restart of the kubelet is.

    A kubelet crash-loops until its node joins, so a healthy one with many restarts may just be new.
    """
    if kubelet.restarts < _RESTARTS_OF_A_LOOP:
        return Level.INFO
    return Level.WARN if kubelet.healthy else Level.BLOCKER


_FLAG = "hostname-override"


@Check(levels=(Level.BLOCKER,), reads=("nodes",), on_nodes=("host", "kubelet_config", "system"), at_kubelet_start=True)
def hostnames(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """No node's host name has changed in a way that would rename its kubelet at the next restart.

    If a machine was renamed after it joined, its kubelet keeps the old name until the upgrade restarts it. The
    kubelet's certificate is not valid for the new name, so the Node becomes NotReady. kubeadm does not notice, because
    it takes the name from that certificate (cmd/kubeadm/app/util/config/cluster.go). Nodes that joined with
    `nodeRegistration.name` are safe, because their kubelets have --hostname-override
    (cmd/kubeadm/app/phases/kubelet/flags.go).
    """
    for node, host, system in systems(facts):
        if system.kubelet_seconds is None or not isinstance(host.host, Host):
            continue  # kubelet-steady reports that it does not run
        if isinstance(host.kubelet_config, Unknown):
            continue
        given = host.kubelet_config.hostname_override
        # like the kubelet, ignore case and surrounding white space
        name = (given or host.host.hostname).strip().lower()
        if name != node.name:
            what = f"the kubelet's --{_FLAG} is {given}" if given else f"the hostname is {host.host.hostname}"
            yield Finding(
                Level.BLOCKER,
                f"{what}, but the Node is named {node.name}; after a restart, the kubelet would try to register as "
                f"{name}",
                node.name,
                f"run `hostnamectl set-hostname {node.name}` on the node, or add --{_FLAG}={node.name} to "
                "KUBELET_EXTRA_ARGS (/etc/default/kubelet)",
            )


@Check(levels=(Level.WARN, Level.INFO), reads=("nodes",), all_nodes=True)
def cordoned_nodes(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No node is already cordoned. One that is stays cordoned after the upgrade.

    After an upgrade, a node that was cordoned for a repair can be mistaken for one that the upgrade forgot to uncordon.
    If all nodes that take pods are cordoned, evicted pods cannot be scheduled anywhere. Cordoned control planes do not
    affect kubeadm: since 1.31 it skips the Job of its health check when no node is schedulable
    (https://github.com/kubernetes/kubernetes/pull/124503).
    """
    cordoned = [node for node in facts.linux if _cordoned_by_others(node, context.short_run_id)]
    if not cordoned:
        return
    names = some_of([node.name for node in cordoned], 10)
    message = f"these nodes are already cordoned, and will stay cordoned after the upgrade: {names}"
    receivers = [node for node in facts.linux if not node.control_plane or set(node.taints) <= {CORDON_TAINT}]
    if receivers and all(node in cordoned for node in receivers) and context.drained(facts.nodes):
        fix = "uncordon at least one healthy node that takes pods, or evicted pods cannot be scheduled anywhere"
        yield Finding(Level.WARN, message, fix=fix)
    else:
        yield Finding(Level.INFO, message)


def _cordoned_by_others(node: NodeObject, short_run_id: str) -> bool:
    return node.cordoned and not (short_run_id and node.annotations.get(CORDON_ANNOTATION) == short_run_id)


# since this minor version, kubeadm waits a minute instead of 15 s for its health check Job (phases/upgrade/health.go)
_LONGER_TIMEOUT_SINCE = 36


@Check(levels=(Level.WARN, Level.INFO), reads=("kubeadm_config", "nodes"))
def windows_workers(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The cluster has no Windows nodes. If it has, you must upgrade them yourself.

    Windows nodes are upgraded with PowerShell and Windows services
    (https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/upgrading-windows-nodes/), so plans do not include
    them. If you forget them, their kubelets eventually fall four minor versions behind, which blocks that upgrade. In
    addition, the Job of kubeadm's health check can time out on a Windows node
    (https://github.com/kubernetes/kubeadm/issues/3282), unless the node is cordoned or tainted.
    """
    names = [f"{node.name} ({node.kubelet})" for node in facts.nodes if node.windows]
    if names:
        yield Finding(
            Level.INFO,
            f"Windows nodes are not upgraded: {some_of(names)}",
            fix=f"upgrade them to {context.target} manually afterwards: "
            "https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/upgrading-windows-nodes/",
        )
    current = facts.kubeadm_config.kubernetes_version
    yield from _left_behind([node for node in facts.nodes if node.windows], current, context.target)
    schedulable = [node.name for node in facts.nodes if node.windows and not (node.cordoned or node.taints)]
    short_timeout = [version for version in context.versions if version.minor < _LONGER_TIMEOUT_SINCE]
    if (
        schedulable
        and short_timeout
        and not (context.rollback or context.same_version)
        and context.restarts_control_planes
    ):
        yield Finding(
            Level.WARN,
            f"the Job of kubeadm's health check may be scheduled on {some_of(schedulable)}, where Windows needs "
            f"longer to start it than the 15 s that kubeadm {short_timeout[0]} waits",
            fix=f"run `kubectl cordon {' '.join(schedulable)}` and keep them cordoned until the first control plane "
            "is upgraded, or taint them",
        )


def _left_behind(nodes: Sequence[NodeObject], current: Version, target: Version) -> Iterator[Finding]:
    """Warn about the first later hop for which these kubelets are too old. version-skew blocks the next hop."""
    oldest = min((node.kubelet for node in nodes), default=target)
    last = Version(oldest.major, oldest.minor + KUBELET_MAY_LAG, 0)
    if current.minor < last.minor < target.minor:
        names = some_of([node.name for node in nodes if node.kubelet.line == oldest.line])
        yield Finding(
            Level.WARN,
            f"`apply` will stop before the hop to v{last.major}.{last.minor + 1}, because the kubelet of {names} "
            f"({oldest.line}) would be more than {KUBELET_MAY_LAG} minor versions behind",
            fix=f"plan with --to {last.line} instead, upgrade the Windows nodes to that version, then plan the rest",
        )


@Check(levels=(Level.INFO,), reads=("virtual_nodes",))
def virtual_nodes(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """Every Node is a real machine. Virtual nodes are left out of the plan.

    A Node may represent another cluster, a cloud container service or a test fixture instead of a machine. Its kubelet
    version is then missing or has a different meaning, and a tool that treats it as a machine fails to upgrade the
    other nodes (https://github.com/admiraltyio/admiralty/issues/123).
    """
    if facts.virtual_nodes:
        yield Finding(
            Level.INFO,
            f"these nodes have no real kubelet and are not upgraded: {some_of(facts.virtual_nodes)}",
            fix="upgrade their provider separately; delete any Node that no provider created",
        )


@Check(levels=(Level.BLOCKER, Level.WARN, Level.INFO), reads=("nodes",), mandatory=True, all_nodes=True)
def left_out_workers(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Workers that are excluded from the plan stay within the version skew policy.

    Excluded workers are easily forgotten, and one upgrade later their kubelets are too old for every API server
    (https://kubernetes.io/releases/version-skew-policy/#kubelet).
    """
    left_out = [node for node in facts.workers if node.name in context.left_out]
    if context.rollback:
        yield from _newer(left_out, context.target)
        return
    left = [node for node in left_out if node.kubelet < context.target]
    for node in left:
        problem = lag_problem("kubelet", node.kubelet, context.target, KUBELET_MAY_LAG)
        if problem and node.ready:
            yield Finding(Level.BLOCKER, problem, node=node.name, fix=f"include {node.name} in the plan")
        elif not node.ready:
            too_old = f"; it could not rejoin the cluster: {problem}" if problem else ""
            fix = f"repair it and plan again with --to {context.target}{last_resort(facts, node)}"
            yield Finding(Level.WARN, f"is not Ready and is excluded from the plan{too_old}", node.name, fix)
    if left:
        names = some_of([f"{node.name} ({node.kubelet})" for node in left])
        message = f"the plan excludes {several(len(left), 'worker')}: {names}"
        yield Finding(Level.INFO, message, fix=f"to upgrade them later, include them in {plan_command(context.target)}")


def _newer(left_out: Sequence[NodeObject], target: Version) -> Iterator[Finding]:
    """Report the excluded workers whose kubelets are newer than a rollback's target.

    A rollback may exclude workers that are down, but their kubelets must not rejoin newer than the API servers.
    """
    for node in left_out:
        if node.kubelet.minors_above(target) <= 0:
            continue
        message = f"the node is excluded from the plan, and its kubelet {node.kubelet} is newer than {target}"
        if node.ready:
            yield Finding(Level.BLOCKER, message, node.name, fix=f"plan the rollback again and include {node.name}")
        else:
            fix = f"install kubelet {target} on the machine before it rejoins the cluster; {DELETE_NODE}"
            yield Finding(Level.WARN, f"is not Ready; {message}", node.name, fix)
