"""Turns the cause of each node's failure into a finding, and decides whether that blocks a repair.

A node's health is tested as a chain of *links*, from the container runtime to the pod network, in which each link needs
the earlier ones. The *cause* is the first broken link.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from kubectl_upgrade.advice.lost_nodes import DELETE_NODE
from kubectl_upgrade.causes import Cause, first_cause
from kubectl_upgrade.checks import Result
from kubectl_upgrade.model.host.health import Health, Link
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.plan import PreflightEntry
from kubectl_upgrade.repair.diagnosis.findings import Check, finding
from kubectl_upgrade.repair.discovery.node_state import NodeState
from kubectl_upgrade.repair.discovery.survey import Survey

_CHECKS: dict[Link, Check] = {
    "runtime": "container-runtime",
    "kubelet": "kubelet-stopped",
    "etcd-service": "etcd-member",
    "etcd": "etcd-member",
    "kube-apiserver": "static-pods",
    "kube-controller-manager": "static-pods",
    "kube-scheduler": "static-pods",
    "endpoint": "load-balancer",
    "node": "node-not-ready",
    "cni": "pod-network",
}
# the links that work without a control plane
_LOCAL = frozenset({"runtime", "kubelet"})


def _finding(result: Result, node: NodeState, cause: Cause) -> PreflightEntry:
    check = "static-pods" if cause.state == "unparsable" else _CHECKS[cause.link]
    return finding(result, check, node.name, cause.message, cause.fix)


def before_etcd(node: NodeState) -> Iterator[PreflightEntry]:
    """Yield a blocker if the runtime, the kubelet or an unparsable manifest keeps the control plane from running.

    Neither new certificates nor new etcd data would fix those.
    """
    if not isinstance(node.health, Health):
        return
    obstacles = tuple(
        failure
        for failure in node.health.failures
        if failure.link == "runtime"
        or (
            failure.link == "kubelet"
            and failure.state in {"crashed", "out-of-memory", "masked"}
            and not _will_start(node)
        )
        or (failure.link in {"etcd", "kube-apiserver"} and failure.state == "unparsable")
    )
    if cause := first_cause(node.name, replace(node.health, failures=obstacles)):
        yield _finding("blocker", node, cause)


def _will_start(node: NodeState) -> bool:
    """Is the kubelet down for a reason that a repair removes?"""
    return bool(node.expired()) or node.services.held


def why_etcd_is_down(node: NodeState) -> PreflightEntry:
    """The blocker for a member that does not work although its data is intact."""
    if (cause := node.cause) and cause.link in {*_LOCAL, "etcd"}:
        return _finding("blocker", node, cause)
    why = node.health.reason if isinstance(node.health, Unknown) else "it passed its health check a moment later"
    return finding("blocker", "etcd-member", node.name, f"etcd did not respond; {why}", "plan again")


def unexplained_faults(
    survey: Survey, prior_findings: Sequence[PreflightEntry], *, repairs: bool
) -> list[PreflightEntry]:
    """Return findings for the faults of nodes that `prior_findings` do not explain.

    They are warnings if the plan `repairs` something, which may fix them too. Otherwise they are blockers.
    """
    result: Result = "warn" if repairs else "blocker"
    # a warning accounts for a node only if the plan acts on it, or is blocked anyway
    decided = repairs or any(entry.result == "blocker" for entry in prior_findings)
    explained = {entry.node for entry in prior_findings if decided and entry.result in {"blocker", "warn", "waived"}}
    # a finding without a node is about the whole cluster, whose control plane then does not count as working
    working = None not in explained and any(node.serves for node in survey.control_planes)
    not_ready = survey.not_ready()
    findings = []
    for node in (*survey.control_planes, *survey.workers):
        if node.name in explained:
            continue
        if isinstance(node.health, Unknown):
            message = f"its health could not be determined: {node.health.reason}"
            findings.append(finding(result, "node-not-ready", node.name, message, "plan again"))
        elif (cause := node.cause) and _is_own_fault(survey, node, cause, working=working, decided=decided):
            findings.append(_finding(result, node, cause))
        findings += _outdated(node)
    explained |= {entry.node for entry in findings if entry.result == result}
    for name in (name for name in not_ready if working and name not in explained):
        why = "nothing on its machine explains that" if name in survey.nodes else "its machine could not be inspected"
        fix = f"check the machine and `kubectl describe node {name}`"
        fix += "" if name in survey.nodes else f"; {DELETE_NODE}"
        findings.append(finding(result, "node-not-ready", name, f"the Node is not Ready, and {why}", fix))
    if not (decided or explained or any(node.services.nodes for node in survey.control_planes)):
        message = "no API server listed the Nodes, so they may not be Ready"
        fix = "plan again; if this remains, check that /etc/kubernetes/admin.conf works on a control plane node"
        findings.append(finding("blocker", "node-not-ready", "", message, fix))
    return findings


def of_workers(survey: Survey, prior_findings: Sequence[PreflightEntry]) -> list[PreflightEntry]:
    """Warnings about the workers, for a diagnosis that has ended early at a broken control plane node."""
    workers = {node.name for node in survey.workers if not node.expired()}
    return [entry for entry in unexplained_faults(survey, prior_findings, repairs=True) if entry.node in workers]


def _is_own_fault(survey: Survey, node: NodeState, cause: Cause, *, working: bool, decided: bool) -> bool:
    """Whether the cause is worth a finding, and is not merely a consequence of a broken control plane.

    `working` says that the control plane serves. `decided` says that the diagnosis already has a repair or a blocker.
    """
    if node.is_control_plane:
        return working or not decided
    if cause.link == "endpoint" or cause.state == "unreadable":
        # the kubelet may reach the API through a proxy, which the test does not use
        return working and node.name in survey.not_ready()
    return working or cause.link in _LOCAL


def _outdated(node: NodeState) -> Iterator[PreflightEntry]:
    for component in node.services.outdated:
        message = f"{component} was started before its kubeconfig changed, so it may still use an expired certificate"
        yield finding("warn", "static-pods", node.name, message, f"restart it: pkill -x {component[:15]}")
