"""Turns what was found on the nodes into a repair plan. Start reading at `diagnose`.

A *finding* is one line of the plan's diagnosis; one whose result is `blocker` prevents any repair. A control plane is
*absent* if some source, such as etcd's member list, names it but it could not be inspected. It is *gone* only once the
operator has confirmed, with --exclude and a waiver, that it will not return. The plan then removes it.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.names import REPAIR_RUN_SUFFIX
from kubectl_upgrade.planfile.plan import PreflightEntry
from kubectl_upgrade.planfile.read import MADE_BY
from kubectl_upgrade.repair.diagnosis import blockers, node_causes
from kubectl_upgrade.repair.diagnosis.etcd_diagnosis import EtcdDiagnosis
from kubectl_upgrade.repair.diagnosis.findings import finding, timestamp
from kubectl_upgrade.repair.diagnosis.member_findings import outsiders_must_not_start, proven_loss, wrong_peer_url
from kubectl_upgrade.repair.discovery.find_nodes import Leads
from kubectl_upgrade.repair.discovery.node_state import NodeState, is_node_name
from kubectl_upgrade.repair.discovery.survey import Absent, Survey
from kubectl_upgrade.repair.plans.order import stages_for
from kubectl_upgrade.repair.plans.plan import (
    GONE,
    EtcdRepair,
    GoneWaiver,
    Renewal,
    RepairCluster,
    RepairControlPlane,
    RepairNode,
    RepairPlan,
    is_node_address,
)
from kubectl_upgrade.text.formatting import some_of, visible


@dataclass(frozen=True, slots=True, kw_only=True)
class Choices:
    """What the operator has decided."""

    restore: str = ""
    """from --restore: the name of a backup or the path of a snapshot. Empty if none was given"""
    excluded: frozenset[str] = frozenset()
    """from --exclude: the names or addresses of the control planes that are gone"""
    waivers: tuple[GoneWaiver, ...] = ()
    trial: bool = True
    """whether a restore is tested before it replaces any data"""
    renews_workers: bool = False
    """the plan that is being applied renews workers' certificates, so a repair is due even if none was inspected"""


def diagnose(survey: Survey, leads: Leads, choices: Choices) -> RepairPlan:
    """Return the repair plan that loses the least data. It has no stages if the cluster is healthy, or is blocked.

    `survey` is what was observed on the nodes. `leads` is what was known beforehand, from the kubeconfig, --host and
    earlier commands.
    """
    nodes = survey.control_planes
    findings = [
        *blockers.wrong_cluster(survey, leads),
        *(blocker for n in nodes for blocker in blockers.broken_machine(n)),
    ]
    findings += (cause for node in nodes for cause in node_causes.before_etcd(node))
    plan = _empty_plan(survey, leads, choices)
    if findings:  # any other symptom may be their consequence
        findings += (blocker for node in nodes for blocker in blockers.must_not_start(node))
        findings += outsiders_must_not_start(survey)
        findings += node_causes.of_workers(survey, findings)
        return replace(plan, diagnosis=tuple(findings))
    # Each of these three returns its part of the plan, and also appends to `findings`.
    renewal = _plan_renewal(nodes, findings)
    etcd = _plan_etcd_repair(survey, choices, findings, renews=renewal is not None)
    workers = tuple(_plan_workers(survey, leads, findings))
    repairs = bool(renewal or etcd or workers or choices.renews_workers)
    findings += node_causes.unexplained_faults(survey, findings, repairs=repairs)
    findings += _unfinished_runs(nodes)
    findings += (problem for node in nodes for problem in wrong_peer_url(survey, node))
    plan = replace(plan, diagnosis=tuple(findings))
    if _is_blocked(findings):
        return plan
    plan = replace(plan, renewal=renewal, etcd=etcd, workers=workers)
    return replace(plan, stages=stages_for(plan))


def _is_blocked(findings: list[PreflightEntry]) -> bool:
    return any(entry.result == "blocker" for entry in findings)


def _empty_plan(survey: Survey, leads: Leads, choices: Choices) -> RepairPlan:
    """Return a plan that describes the cluster and repairs nothing. Raises PreflightError if its version is unknown."""
    nodes = survey.control_planes
    versions = [node.services.version for node in nodes if node.services.version]
    if not versions:
        # if the cause is known, report the first one
        for entry in (cause for node in nodes for cause in node_causes.before_etcd(node)):
            raise PreflightError(f"{entry.node}: {entry.message}", fix=entry.fix)
        raise PreflightError(
            f"/etc/kubernetes/manifests/kube-apiserver.yaml is missing on {some_of([node.name for node in nodes])}, "
            "or its image has no version",
            fix="restore the manifest, then plan again; see `kubectl upgrade-cp explain guides/recovery`",
        )
    return RepairPlan(
        made_by=MADE_BY,
        cluster=RepairCluster(name=visible(leads.name), version=max(versions), ca_hash=nodes[0].ca_hash),
        waivers=choices.waivers,
        stages=(),
        control_planes=tuple(
            RepairControlPlane(
                name=node.name,
                address=node.machine.address,
                manifests=node.services.manifests,
                etcd=node.etcd.endpoint if node.etcd else None,
            )
            for node in nodes
        ),
    )


def _expiry_warning(node: NodeState) -> PreflightEntry:
    expired = node.expired()
    message = f"valid only until {timestamp(min(expired.values()))[:10]}: {some_of([*expired], 4)}"
    return finding("warn", "expired-certificates", node.name, message, "the plan renews them")


def _plan_renewal(nodes: list[NodeState], findings: list[PreflightEntry]) -> Renewal | None:
    """Plan the renewal of the control planes' expired certificates, or return None if there are none.

    Appends to `findings` a warning for each such node, and a blocker if it lacks the key of a CA that has to sign.
    """
    expired = [node for node in nodes if node.expired()]
    if not expired:
        return None
    for node in expired:
        needed = {
            certificate.authority or "ca"
            for certificate in node.certificates.certificates
            if certificate.name in node.expired()
        }
        findings += (_expiry_warning(node), *blockers.external_ca(node, needed))
    # A renewal restarts the node's control plane. Nodes whose API server is already down are renewed `together`: they
    # have no availability to lose, and no etcd member regains quorum until its peers have valid certificates too. Nodes
    # that still serve are renewed `in_turn`, one at a time, so that they are never all down at once.
    return Renewal(
        together=tuple(node.name for node in expired if not node.serves),
        in_turn=tuple(node.name for node in expired if node.serves),
        kubelets=tuple(node.name for node in expired if {"kubelet", "kubelet.conf"} & node.expired().keys()),
        # a member that has lost its data must not start, because it could form an empty cluster
        keep_stopped=tuple(n.name for n in expired if n.etcd and proven_loss(n, n.etcd)),
    )


def _plan_etcd_repair(
    survey: Survey, choices: Choices, findings: list[PreflightEntry], *, renews: bool
) -> EtcdRepair | None:
    """Plan the repair of etcd and the removal of control planes that are gone, and append the reasons to `findings`.

    Returns None if nothing needs a repair, if it is blocked, or if it has to wait because this plan `renews`
    certificates.
    """
    etcd = EtcdDiagnosis(survey, findings)
    restores = bool(choices.restore) or etcd.needs_restore
    # A restore creates a new etcd cluster, so it must also account for the control planes that only a possibly outdated
    # source names.
    absent = {_name_of(host, choices): host for host in survey.absent() if host.current or restores}
    if renews and not restores:
        # the members cannot be judged until they can connect to each other again
        fix = "this plan only renews the certificates of the others; plan again afterwards"
        findings += (
            finding("warn", "control-plane-gone", n, _why_absent(survey, host), fix) for n, host in absent.items()
        )
        return None
    findings += _absence_findings(survey, absent, choices)
    if _is_blocked(findings):
        stopped = (node for node in survey.control_planes if node.services.kubelet != "active")
        findings += (
            *outsiders_must_not_start(survey),
            *(blocker for n in stopped for blocker in blockers.must_not_start(n)),
        )
        return None
    # Nothing blocks, so the operator has excluded every absent control plane.
    gone = tuple(sorted(filter(is_node_name, absent)))
    if choices.restore:
        repair = etcd.from_snapshot(choices.restore, gone, trial=choices.trial)
    else:
        repair = etcd.from_members(gone, trial=choices.trial) if restores else etcd.without_restore(gone)
    addresses = ((name, address) for name in gone for address in sorted(absent[name].addresses))
    known = tuple(RepairNode(name=name, address=address) for name, address in addresses if is_node_address(address))
    return replace(repair, gone_addresses=known) if repair else None


def _name_of(absent: Absent, choices: Choices) -> str:
    """Return the name that findings and the plan use for an absent control plane.

    --exclude accepts the name of its Node or its etcd member, or its address, and the one that the operator has used is
    preferred. Colons, as in an IPv6 address, are replaced because a plan allows none in a name.
    """
    return min(absent.aliases & choices.excluded, default=absent.machines[0].name).replace(":", "-")


def _why_absent(survey: Survey, absent: Absent) -> str:
    reasons = (survey.failures[machine] for machine in absent.machines if machine in survey.failures)
    reason = next(reasons, "the machine is no longer a control plane")
    return reason if absent.current else f"it is a control plane according to {absent.source}; {reason}"


def _absence_findings(survey: Survey, absent: dict[str, Absent], choices: Choices) -> Iterator[PreflightEntry]:
    """Yield a finding for each absent control plane, and for each --exclude that matches none.

    Unreachable does not mean dead, so each one blocks until the operator declares it gone. If the machine or its etcd
    member still responds, it blocks even then.
    """
    for name, host in absent.items():
        reason = _why_absent(survey, host)
        if survey.damaged.intersection(host.machines):
            fix = "restore its files (see `kubectl upgrade-cp explain guides/recovery`), or switch the machine off"
            yield finding("blocker", "control-plane-gone", name, reason, fix)
        elif survey.listening & host.addresses:
            fix = "its etcd member is running, so restore ssh access to it, or switch the machine off"
            yield finding("blocker", "control-plane-gone", name, reason, fix)
        elif {name, *host.aliases} & choices.excluded and choices.waivers:
            yield finding("waived", "control-plane-gone", name, reason, "the plan removes it from the cluster")
        else:
            start = "start it"
            if survey.members and not any({member.name, member.host} & host.aliases for member in survey.members):
                start = "it is no longer an etcd member, so start it only with its kubelet disabled"
            fix = (
                f"{start}, or fix the login. Only if it is switched off for good and will be wiped, add "
                f"--exclude {name} --waive '{GONE}=REASON@until=YYYY-MM-DD'"
            )
            yield finding("blocker", "control-plane-gone", name, reason, fix)
    for name in sorted(choices.excluded.difference(absent, *(host.aliases for host in absent.values()))):
        if name in survey.nodes:
            fix = "plan without --exclude, or switch the machine off"
            yield finding("blocker", "control-plane-gone", name, "it is excluded, but it is reachable", fix)
        else:
            yield finding(
                "info", "control-plane-gone", "", f"{name} is excluded, but is no control plane of the cluster"
            )


def _plan_workers(survey: Survey, leads: Leads, findings: list[PreflightEntry]) -> Iterator[RepairNode]:
    """Yield the workers whose kubelets need a new certificate and can get one. Appends to `findings` as it is consumed.

    None of those findings is a blocker, because a worker must not prevent the repair of the control plane.
    """
    wanted = {*survey.listed("worker"), *leads.workers}
    for machine, reason in survey.failures.items():
        if machine.name not in survey.nodes and (machine in wanted or machine.address in leads.hosts):
            findings.append(finding("unknown", "unreachable-node", machine.name, reason))
    no_key = [replace(blocker, result="warn") for blocker in blockers.external_ca(survey.control_planes[0], {"ca"})]
    for node in survey.workers:
        obstacles = list(blockers.wrong_clock(node, "warn"))
        if node.expired():
            obstacles += no_key
        findings += (obstacle for obstacle in obstacles if obstacle not in findings)
        if node.expired() and not obstacles:
            findings.append(_expiry_warning(node))
            yield RepairNode(name=node.name, address=node.machine.address)


def _unfinished_runs(nodes: list[NodeState]) -> Iterator[PreflightEntry]:
    """Yield a note for each upgrade or repair that the nodes still record as in progress."""
    for run in sorted({node.run for node in nodes if node.run}):
        if run.endswith(REPAIR_RUN_SUFFIX):
            fix = "apply its plan again to continue it; applying this plan on the same machine ends it instead"
            yield finding("info", "unfinished-run", "", f"the repair {run[:8]} is unfinished", fix)
        else:
            fix = "a repair suspends it; once the API works, end it with `kubectl upgrade-cp abort` and plan it again"
            yield finding("info", "unfinished-run", "", f"run {run[:8]} is unfinished", fix)
