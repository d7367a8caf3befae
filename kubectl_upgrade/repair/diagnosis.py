"""Turns what was found on the nodes into a repair plan."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace

from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.names import REPAIR_RUN_SUFFIX
from kubectl_upgrade.model.text import some_of, visible
from kubectl_upgrade.planfile.plan import PreflightEntry
from kubectl_upgrade.planfile.read import MADE_BY
from kubectl_upgrade.repair import blockers, node_causes
from kubectl_upgrade.repair.discovery import Leads, Survey
from kubectl_upgrade.repair.etcd_diagnosis import EtcdDiagnosis
from kubectl_upgrade.repair.findings import finding, timestamp
from kubectl_upgrade.repair.node_state import NodeState, is_node_name
from kubectl_upgrade.repair.order import stages_for
from kubectl_upgrade.repair.plan import (
    GONE,
    EtcdRepair,
    GoneWaiver,
    Renewal,
    RepairCluster,
    RepairControlPlane,
    RepairNode,
    RepairPlan,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Choices:
    """What the operator has decided."""

    restore: str = ""
    excluded: frozenset[str] = frozenset()
    waivers: tuple[GoneWaiver, ...] = ()
    trial: bool = True
    renews_workers: bool = False
    """the plan that is being applied does, so there is a repair even if no worker was inspected"""


def diagnose(survey: Survey, leads: Leads, choices: Choices) -> RepairPlan:
    """The plan that loses least. It has no stages if the cluster is healthy, or if a finding blocks it."""
    nodes = survey.control_planes
    findings = [*blockers.wrong_cluster(survey, leads), *(one for n in nodes for one in blockers.broken_machine(n))]
    findings += (one for node in nodes for one in node_causes.before_etcd(node))
    plan = _empty_plan(survey, leads, choices)
    if findings:  # any other symptom may be their consequence
        findings += (one for node in nodes for one in blockers.must_not_start(node))
        findings += node_causes.of_workers(survey, findings)
        return replace(plan, diagnosis=tuple(findings))
    renewal = _renewal(nodes, findings)
    etcd = _etcd(survey, choices, findings, renews=renewal is not None)
    workers = tuple(_workers(survey, leads, findings))
    repairs = bool(renewal or etcd or workers or choices.renews_workers)
    findings += node_causes.remaining(survey, findings, repairs=repairs)
    findings += _unfinished_runs(nodes)
    plan = replace(plan, diagnosis=tuple(findings))
    if _is_blocked(findings):
        return plan
    plan = replace(plan, renewal=renewal, etcd=etcd, workers=workers)
    return replace(plan, stages=stages_for(plan))


def _is_blocked(findings: list[PreflightEntry]) -> bool:
    return any(entry.result == "blocker" for entry in findings)


def _empty_plan(survey: Survey, leads: Leads, choices: Choices) -> RepairPlan:
    nodes = survey.control_planes
    versions = [node.services.version for node in nodes if node.services.version]
    if not versions:
        for entry in (one for node in nodes for one in node_causes.before_etcd(node)):
            raise PreflightError(f"{entry.node}: {entry.message}", fix=entry.fix)
        raise PreflightError(
            f"/etc/kubernetes/manifests/kube-apiserver.yaml is missing on {some_of([node.name for node in nodes])}, "
            "or its image has no version",
            fix="restore the manifest as docs/recovery.md describes, then plan again",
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


def _expiry(node: NodeState) -> PreflightEntry:
    expired = node.expired()
    message = f"valid only until {timestamp(min(expired.values()))[:10]}: {some_of([*expired], 4)}"
    return finding("warn", "expired-certificates", node.name, message, "the plan renews them")


def _renewal(nodes: list[NodeState], findings: list[PreflightEntry]) -> Renewal | None:
    expired = [node for node in nodes if node.expired()]
    if not expired:
        return None
    for node in expired:
        needed = {one.authority or "ca" for one in node.certificates.certificates if one.name in node.expired()}
        findings += (_expiry(node), *blockers.external_ca(node, needed))
    return Renewal(
        together=tuple(node.name for node in expired if not node.serves),
        in_turn=tuple(node.name for node in expired if node.serves),
        kubelets=tuple(node.name for node in expired if {"kubelet", "kubelet.conf"} & node.expired().keys()),
        keep_stopped=tuple(n.name for n in expired if n.etcd and (n.services.held or not n.etcd.can_start)),
    )


def _etcd(survey: Survey, choices: Choices, findings: list[PreflightEntry], *, renews: bool) -> EtcdRepair | None:
    etcd = EtcdDiagnosis(survey, findings)
    if renews and not choices.restore and not etcd.needs_restore:
        # the members cannot be judged until they can connect to each other again
        fix = "this plan only renews the certificates of the others; plan again afterwards"
        absent = survey.absent()
        findings += (finding("warn", "control-plane-gone", m.name, survey.failures.get(m, ""), fix) for m in absent)
        return None
    findings += _absent(survey, choices)
    if _is_blocked(findings):
        return None
    gone = tuple(sorted(machine.name for machine in survey.absent() if is_node_name(machine.name)))
    if choices.restore:
        return etcd.from_snapshot(choices.restore, gone, trial=choices.trial)
    return etcd.from_members(gone, trial=choices.trial) if etcd.needs_restore else etcd.without_restore(gone)


def _absent(survey: Survey, choices: Choices) -> Iterator[PreflightEntry]:
    """Unreachable does not mean dead, so only the operator can declare a control plane gone."""
    absent = survey.absent()
    for machine in absent:
        name, reason = machine.name, survey.failures.get(machine, "the machine is no longer a control plane")
        if machine in survey.damaged:
            fix = "restore its files as docs/recovery.md describes, or switch the machine off"
            yield finding("blocker", "control-plane-gone", name, reason, fix)
        elif survey.listening & survey.hosts_of(machine):
            fix = "its etcd member is running, so restore ssh access to it, or switch the machine off"
            yield finding("blocker", "control-plane-gone", name, reason, fix)
        elif name in choices.excluded and choices.waivers:
            yield finding("waived", "control-plane-gone", name, reason, "the plan removes it from the cluster")
        else:
            fix = (
                "start it if you can; if it is switched off for good and will be wiped, add "
                f"--exclude {name} --waive '{GONE}=REASON@until=YYYY-MM-DD'"
            )
            yield finding("blocker", "control-plane-gone", name, reason, fix)
    for name in sorted(choices.excluded - {machine.name for machine in absent}):
        if name in survey.nodes:
            fix = "plan without --exclude, or switch the machine off"
            yield finding("blocker", "control-plane-gone", name, "it is excluded, but it is reachable", fix)
        else:
            yield finding(
                "info", "control-plane-gone", "", f"{name} is excluded, but is no control plane of the cluster"
            )


def _workers(survey: Survey, leads: Leads, findings: list[PreflightEntry]) -> Iterator[RepairNode]:
    """The workers whose kubelets need a certificate. No worker blocks the repair of the control plane."""
    wanted = {*survey.listed("worker"), *leads.workers}
    for machine, reason in survey.failures.items():
        if machine.name not in survey.nodes and (machine in wanted or machine.address in leads.hosts):
            findings.append(finding("unknown", "unreachable-node", machine.name, reason))
    no_key = [replace(one, result="warn") for one in blockers.external_ca(survey.control_planes[0], {"ca"})]
    for node in survey.workers:
        obstacles = [*blockers.wrong_clock(node, "warn"), *(no_key if node.expired() else ())]
        findings += (one for one in obstacles if one not in findings)
        if node.expired() and not obstacles:
            findings.append(_expiry(node))
            yield RepairNode(name=node.name, address=node.machine.address)


def _unfinished_runs(nodes: list[NodeState]) -> Iterator[PreflightEntry]:
    for run in sorted({node.run for node in nodes if node.run}):
        if run.endswith(REPAIR_RUN_SUFFIX):
            fix = "apply its plan again to continue it; applying this plan on the same machine ends it instead"
            yield finding("info", "unfinished-run", "", f"the repair {run[:8]} is unfinished", fix)
        else:
            fix = "a repair suspends it; once the API works, end it with `kubectl upgrade-cp abort` and plan it again"
            yield finding("info", "unfinished-run", "", f"run {run[:8]} is unfinished", fix)
