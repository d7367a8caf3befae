"""Turns what was found on the nodes into a repair plan."""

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
    excluded: frozenset[str] = frozenset()
    waivers: tuple[GoneWaiver, ...] = ()
    trial: bool = True
    renews_workers: bool = False
    """the plan that is being applied does, so there is a repair even if no worker was inspected"""


def diagnose(survey: Survey, leads: Leads, choices: Choices) -> RepairPlan:
    """The plan that loses least. It has no stages if the cluster is healthy, or if a finding blocks it."""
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
    renewal = _renewal(nodes, findings)
    etcd = _etcd(survey, choices, findings, renews=renewal is not None)
    workers = tuple(_workers(survey, leads, findings))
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
    nodes = survey.control_planes
    versions = [node.services.version for node in nodes if node.services.version]
    if not versions:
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


def _expiry(node: NodeState) -> PreflightEntry:
    expired = node.expired()
    message = f"valid only until {timestamp(min(expired.values()))[:10]}: {some_of([*expired], 4)}"
    return finding("warn", "expired-certificates", node.name, message, "the plan renews them")


def _renewal(nodes: list[NodeState], findings: list[PreflightEntry]) -> Renewal | None:
    expired = [node for node in nodes if node.expired()]
    if not expired:
        return None
    for node in expired:
        needed = {
            certificate.authority or "ca"
            for certificate in node.certificates.certificates
            if certificate.name in node.expired()
        }
        findings += (_expiry(node), *blockers.external_ca(node, needed))
    return Renewal(
        together=tuple(node.name for node in expired if not node.serves),
        in_turn=tuple(node.name for node in expired if node.serves),
        kubelets=tuple(node.name for node in expired if {"kubelet", "kubelet.conf"} & node.expired().keys()),
        keep_stopped=tuple(n.name for n in expired if n.etcd and proven_loss(n, n.etcd)),
    )


def _etcd(survey: Survey, choices: Choices, findings: list[PreflightEntry], *, renews: bool) -> EtcdRepair | None:
    etcd = EtcdDiagnosis(survey, findings)
    restores = bool(choices.restore) or etcd.needs_restore
    # A restore founds a new cluster, so it also has to account for what only an outdated source knows.
    absent = {_name_of(missing, choices): missing for missing in survey.absent() if missing.current or restores}
    if renews and not restores:
        # the members cannot be judged until they can connect to each other again
        fix = "this plan only renews the certificates of the others; plan again afterwards"
        findings += (
            finding("warn", "control-plane-gone", n, _why_absent(survey, missing), fix) for n, missing in absent.items()
        )
        return None
    findings += _absent(survey, absent, choices)
    if _is_blocked(findings):
        stopped = (node for node in survey.control_planes if node.services.kubelet != "active")
        findings += (
            *outsiders_must_not_start(survey),
            *(blocker for n in stopped for blocker in blockers.must_not_start(n)),
        )
        return None
    gone = tuple(sorted(filter(is_node_name, absent)))
    if choices.restore:
        repair = etcd.from_snapshot(choices.restore, gone, trial=choices.trial)
    else:
        repair = etcd.from_members(gone, trial=choices.trial) if restores else etcd.without_restore(gone)
    addresses = ((name, address) for name in gone for address in sorted(absent[name].addresses))
    known = tuple(RepairNode(name=name, address=address) for name, address in addresses if is_node_address(address))
    return replace(repair, gone_addresses=known) if repair else None


def _name_of(absent: Absent, choices: Choices) -> str:
    """`--exclude` takes the name of its Node or its member, or its address. A plan cannot have colons in a name."""
    return min(absent.aliases & choices.excluded, default=absent.machines[0].name).replace(":", "-")


def _why_absent(survey: Survey, absent: Absent) -> str:
    reasons = (survey.failures[machine] for machine in absent.machines if machine in survey.failures)
    reason = next(reasons, "the machine is no longer a control plane")
    return reason if absent.current else f"it is a control plane according to {absent.source}; {reason}"


def _absent(survey: Survey, absent: dict[str, Absent], choices: Choices) -> Iterator[PreflightEntry]:
    """Unreachable does not mean dead, so only the operator can declare a control plane gone."""
    for name, missing in absent.items():
        reason = _why_absent(survey, missing)
        if survey.damaged.intersection(missing.machines):
            fix = "restore its files (see `kubectl upgrade-cp explain guides/recovery`), or switch the machine off"
            yield finding("blocker", "control-plane-gone", name, reason, fix)
        elif survey.listening & missing.addresses:
            fix = "its etcd member is running, so restore ssh access to it, or switch the machine off"
            yield finding("blocker", "control-plane-gone", name, reason, fix)
        elif {name, *missing.aliases} & choices.excluded and choices.waivers:
            yield finding("waived", "control-plane-gone", name, reason, "the plan removes it from the cluster")
        else:
            start = "start it"
            if survey.members and not any({member.name, member.host} & missing.aliases for member in survey.members):
                start = "it is no longer an etcd member, so start it only with its kubelet disabled"
            fix = (
                f"{start}, or fix the login. Only if it is switched off for good and will be wiped, add "
                f"--exclude {name} --waive '{GONE}=REASON@until=YYYY-MM-DD'"
            )
            yield finding("blocker", "control-plane-gone", name, reason, fix)
    for name in sorted(choices.excluded.difference(absent, *(missing.aliases for missing in absent.values()))):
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
    no_key = [replace(blocker, result="warn") for blocker in blockers.external_ca(survey.control_planes[0], {"ca"})]
    for node in survey.workers:
        obstacles = list(blockers.wrong_clock(node, "warn"))
        if node.expired():
            obstacles += no_key
        findings += (obstacle for obstacle in obstacles if obstacle not in findings)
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
