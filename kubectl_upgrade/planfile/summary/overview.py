"""A summary of a plan in a few rows, shown at the top of both the plan file and its review."""

from collections import Counter
from collections.abc import Iterator
from datetime import date

from kubectl_upgrade.model.cluster.endpoint import host_and_port
from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.planfile.plan import Hop, Plan
from kubectl_upgrade.planfile.stages.targets import (
    left_behind,
    node_targets,
    nodes_at_once,
    nodes_with,
    stages_of,
    targets_of_hop,
    upgraded_undrained,
)
from kubectl_upgrade.planfile.summary.pool_overview import drain_timeouts, pool_rows, window_row
from kubectl_upgrade.rules import images_with
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.etcd import BackupEtcd
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.maintenance.containerd import InstallContainerd
from kubectl_upgrade.steps.maintenance.operating_system import InstallUpdates
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.maintenance.renewal import ReconfigureNode, Renewal
from kubectl_upgrade.steps.software.binaries import TryControlPlane
from kubectl_upgrade.text.formatting import several, some_of


def title(plan: Plan) -> str:
    """`Upgrade of prod: v1.36.3 -> v1.37.3`."""
    way = " -> ".join(map(str, dict.fromkeys((*plan.version_path, plan.cluster.to))))
    versions = f"Kubernetes stays at {way}" if plan.is_maintenance else way
    return f"{plan.purpose.capitalize()} of {plan.cluster.name}: {versions}"


def overview(plan: Plan, today: date = date.min) -> dict[str, str]:
    """Label → text. Rows that do not apply to this plan are left out. `today` marks expired waivers."""
    if not plan.hops:
        return {"Nodes": node_counts(plan), "Steps": "none", "Waivers": _waivers(plan, today)}
    rows = {
        "Nodes": _nodes(plan),
        "Excluded": _excluded(plan),
        "Downloads": plan.downloads,
        "etcd": _etcd(plan),
        "Maintenance": "; ".join(_maintenance(plan)),
        "API": _api(plan),
        "Applications": _applications(plan),
        "Data": _data(plan),
        "Window": window_row(plan),
        **pool_rows(plan),
        "Drains": _drains(plan),
        "Not drained": _undrained(plan),
        "Surge": _surge(plan),
        "Rollback": _rollback(plan),
        "Waivers": _waivers(plan, today),
    }
    return {label: text for label, text in rows.items() if text}


def node_counts(plan: Plan) -> str:
    """`3 control planes, 12 workers`."""
    parts = [several(len(plan.control_planes), "control plane")]
    parts.append(several(sum(len(pool.nodes) for pool in plan.pools), "worker"))
    if plan.managed:
        parts.append(several(len(plan.managed), "rollout") + " by Machine controllers")
    return ", ".join(parts)


def without_backup(plan: Plan) -> list[Hop]:
    """Hops of an upgrade that change an API server before every control plane has been backed up."""
    return [hop for hop in plan.hops if plan.purpose == "upgrade" and not _is_backed_up(plan, hop)]


def _is_backed_up(plan: Plan, hop: Hop) -> bool:
    missing = {node.name for node in plan.control_planes}
    for stage, targets in zip(hop.stages, targets_of_hop(plan, hop), strict=True):
        for planned in stage.steps:
            if isinstance(planned.step, BackupEtcd):
                missing -= {target.name for target in targets}
            elif "apiserver" in planned.step.CHANGES:
                return not missing
    return not missing


def _nodes(plan: Plan) -> str:
    at_once = [
        min(len(targets), nodes_at_once(stage, targets))
        for _, stage, targets in stages_of(plan)
        if stage.works_on_pool and targets
    ]
    parts = [node_counts(plan)]
    if at_once:
        parts.append(f"at most {several(max(at_once), 'worker')} at a time")
    if behind := left_behind(plan):
        parts.append(f"{len(behind)} not reaching {plan.cluster.to}")
    return "; ".join(parts)


def _excluded(plan: Plan) -> str:
    if not plan.excluded_workers:
        return ""
    workers = several(len(plan.excluded_workers), "other worker")
    return f"{workers}, which this plan does not change: {some_of(plan.excluded_workers, 10)}"


def _coverage(plan: Plan, *kinds: type[Step], nodes: int) -> str:
    """` (only on 3 of 5 nodes)` if these steps run on fewer than `nodes` nodes; otherwise empty."""
    count = len(nodes_with(plan, *kinds))
    return f" (only on {count} of {nodes} nodes)" if count < nodes else ""


def _etcd(plan: Plan) -> str:
    if plan.cluster_configuration.etcd == "external":
        return "external; its version does not change"
    running = sorted({node.versions.etcd for node in plan.control_planes})
    now = " and ".join(running)
    if plan.is_rollback:
        return f"{now} -> the version in the backups"
    images, pinned = images_with(plan.cluster.to), plan.cluster_configuration.etcd_image_tag
    default_tag = images.etcd if images else ""
    target = etcd_version(default_tag if pinned == "none" else pinned)
    if not plan.is_maintenance and target is None:
        return f"{now} -> the version that kubeadm {plan.cluster.to} installs"
    # kubeadm never installs an older etcd
    if plan.is_maintenance or target is None or all((etcd_version(tag) or target) >= target for tag in running):
        return now
    return f"{now} -> {target.bare}"


def _maintenance(plan: Plan) -> Iterator[str]:
    nodes = len(node_targets(plan))
    for take in dict.fromkeys(step.take for step in plan.steps_of(InstallUpdates)):
        where = _coverage(plan, InstallUpdates, nodes=nodes)
        yield f"installs {take} operating system updates{where}, which cannot be undone"
    for version in dict.fromkeys(step.containerd for step in plan.steps_of(InstallContainerd)):
        yield f"installs containerd {version}{_coverage(plan, InstallContainerd, nodes=nodes)}, which needs a reboot"
    for when in dict.fromkeys(step.when for step in plan.steps_of(RebootStep)):
        where = _coverage(plan, RebootStep, nodes=nodes)
        yield f"reboots the nodes that need it{where}" if when == "needed" else f"reboots{where or ' every node'}"
    if plan.steps_of(ReconfigureNode):
        yield f"rolls out the current kubeadm-config and kubelet-config{_coverage(plan, ReconfigureNode, nodes=nodes)}"
    if plan.renews_certificates:
        where = _coverage(plan, Renewal, nodes=len(plan.control_planes))
        yield f"renews the certificates that kubeadm manages{where}"


def _api(plan: Plan) -> str:
    """The row that says whether the API stays available while control planes restart."""
    restarts = Counter(
        target.name
        for _, stage, targets in stages_of(plan)
        if stage.restarts_components
        for target in targets
        if isinstance(target, ControlPlane)
    )
    if not restarts:
        return "stays available: no control plane restarts"
    if held := sum(stage.holds_connections for _, stage, _ in stages_of(plan)):
        name = plan.control_planes[0].name
        requests = "requests" if plan.holds_local_pods else f"requests of pods on {name} fail, but those from elsewhere"
        text = f"{requests} wait while {name}, the only control plane, restarts (in {several(held, 'stage')})"
        others = restarts[name] - held
        text += f"; they fail in {several(others, 'other stage')}" if others > 0 else ""
        return f"{text}; they fail during a reboot" if plan.steps_of(RebootStep) else text
    endpoint = plan.cluster_configuration.control_plane_endpoint
    host, _ = host_and_port(endpoint) or ("", 0)
    for node in plan.control_planes:
        if len(plan.control_planes) == 1 or host in {node.address, node.name}:
            which = "the only control plane" if len(plan.control_planes) == 1 else "the cluster's endpoint"
            return f"unavailable while {node.name}, {which}, restarts (in {several(restarts[node.name], 'stage')})"
    if endpoint == "none":
        return "control planes restart one at a time; without a controlPlaneEndpoint, their clients see each restart"
    return f"stays available if {endpoint} fails over: control planes restart one at a time"


def _applications(plan: Plan) -> str:
    waived = plan.covered_losses.get("pod-readmission")
    failing = f"a restarted kubelet fails pods of {some_of(sorted(waived), 10)}; others: " if waived else ""
    return failing + _drained_applications(plan)


def _drained_applications(plan: Plan) -> str:
    if not (plan.steps_of(DrainNode) or plan.managed):
        if plan.waives_all_drains:
            return "unknown: no node is drained, but a kubelet of another minor version may restart their pods"
        return "keep running: no node is drained"
    expected = plan.applications
    if expected is None:
        return "unknown: this plan does not record them; plan again, or run `prepare` for a forecast"
    if expected.unread == "pods":
        return "unknown: pods could not be listed"
    parts = []
    if expected.down:
        parts.append(f"down while their node is drained: {some_of(expected.down, 10)}")
    if expected.restart:
        parts.append(f"restart with their single replica: {some_of(expected.restart, 10)}")
    if expected.unread:
        parts.append("unknown for those with local volumes: PersistentVolumes could not be listed")
    return "; ".join(parts) or "stay available, if the other nodes have capacity for their pods"


def _data(plan: Plan) -> str:
    if not (plan.steps_of(DrainNode) or plan.managed):
        return "kept: no node is drained"
    expected = plan.applications.data if plan.applications else None
    parts = []
    if expected and expected.blocked:
        parts.append(f"would be lost, which blocks this plan: {some_of(expected.blocked, 10)}")
    if expected and expected.accepted:
        parts.append(f"will be lost: {some_of(expected.accepted, 10)}")
    if others := [name for name in plan.may_lose if not expected or name not in expected.accepted]:
        parts.append(f"may be lost: {some_of(others, 10)}")
    if plan.consent.pods:
        parts.append(f"deleted with their pods, which have no controller: {some_of(sorted(plan.consent.pods), 10)}")
    if expected is None:
        parts.append("unknown for others, but each drain checks for state first")
    elif plan.applications and plan.applications.unread:
        parts.append("unknown for claims: PersistentVolumes could not be listed")
    if expected and expected.scratch:
        parts.append(f"scratch space is deleted: {some_of(expected.scratch)}")
    return "; ".join(parts) or "kept: no evicted pod has data on its node"


def _drains(plan: Plan) -> str:
    drains = plan.steps_of(DrainNode)
    if not drains:
        return "none"
    drained = nodes_with(plan, DrainNode)
    keeps_scratch = all(drain.empty_dir == "stop" for drain in drains)
    deletes_pods = any(drain.unmanaged_pods == "delete" for drain in drains)
    except_named = ", except as accepted under Data" if plan.may_lose or plan.consent.pods else ""
    waits = all(drain.unfinished_work != "evict" for drain in drains)
    return (
        f"{several(len(drained), 'node')}, {drain_timeouts(plan)}; "
        f"{'they wait for unfinished work; ' if waits else ''}"
        f"{'emptyDir volumes stop the run; ' if keeps_scratch else ''}"
        f"pods without a controller {'are deleted' if deletes_pods else f'stop the run{except_named}'}"
    )


def _undrained(plan: Plan) -> str:
    names = upgraded_undrained(plan)
    if not names:
        return ""
    return f"{some_of(names, 10)}: pods keep running while the kubelet is upgraded, which Kubernetes does not support"


def _surge(plan: Plan) -> str:
    if not plan.surge:
        return ""
    deployments = several(len(plan.surge), "Deployment")
    return f"{deployments} with one replica kept available, by starting the new pod first: {some_of(plan.surge, 10)}"


def _rollback(plan: Plan) -> str:
    if plan.is_rollback:
        backups = list(dict.fromkeys(node.backup for node in plan.control_planes))
        return f"restores the backup {some_of(backups)}; {_data_after_rollback(plan)}"
    if plan.is_maintenance:
        return "not applicable: the Kubernetes version does not change"
    last = plan.hops[-1]
    if last in without_backup(plan):
        return "not possible: no complete backup is taken first"
    if len(plan.hops) == 1 and any(node.versions.apiserver >= last.to for node in plan.control_planes):
        return "possible only with the backups of the run that started this upgrade"
    only = " only" if len(plan.hops) > 1 else ""
    return f"possible to {last.from_}{only}, from backups on the control planes"


def _data_after_rollback(plan: Plan) -> str:
    """Say what happens to data written since the upgrade. Only a trial finds what the older API server cannot read."""
    trials = plan.steps_of(TryControlPlane)
    if not trials:
        return "data written since the upgrade may be lost, because no trial checks it"
    lost = dict.fromkeys(kind for trial in trials for kind in trial.may_lose)
    return "data written since the upgrade is kept" + (f", except {', '.join(lost)}" if lost else "")


def _waivers(plan: Plan, today: date) -> str:
    waivers = (
        f"{waiver.check} {'expired on' if waiver.is_expired(today) else 'until'} {waiver.until} ({waiver.reason})"
        + (f", kubeadm may ignore {', '.join(waiver.kubeadm_errors)}" if waiver.kubeadm_errors else "")
        for waiver in plan.waivers
    )
    return "; ".join(waivers) or "none"
