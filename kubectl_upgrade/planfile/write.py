"""Writes plan files: a summary first, then findings and steps with comments for the reviewer, pinned facts last."""

from collections.abc import Iterable, Iterator

from kubectl_upgrade.documents.codec import encode
from kubectl_upgrade.documents.yaml_writer import write_yaml
from kubectl_upgrade.model.plan.inventory import ControlPlane, Pool
from kubectl_upgrade.model.plan.planned_machines import MachineDeployment
from kubectl_upgrade.planfile.edits.trailer import trailer_lines
from kubectl_upgrade.planfile.findings import group_findings
from kubectl_upgrade.planfile.plan import PARALLEL, Hop, Plan, PoolTargets, Stage
from kubectl_upgrade.planfile.stages.targets import staying_pools, targets_of_hop
from kubectl_upgrade.planfile.summary.overview import overview, title
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.control_plane import KubeadmPreflight
from kubectl_upgrade.steps.components.emulation import EmulateVersion
from kubectl_upgrade.steps.components.etcd import BackupEtcd
from kubectl_upgrade.steps.components.kubeadm import KUBELETS_GRACE, KubeadmApply, KubeadmUpgrade
from kubectl_upgrade.steps.components.kubelet import CleanKubeletFlags, KubeletViaEndpoint
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.maintenance.renewal import Renewal
from kubectl_upgrade.steps.software.binaries import InstallKubelet
from kubectl_upgrade.steps.targets import Managed, Target, Worker
from kubectl_upgrade.steps.traits import upgrades_in_one_restart
from kubectl_upgrade.steps.waits import WaitControlPlane
from kubectl_upgrade.text.formatting import several, some_of, visible

_USAGE = """\
# `apply` runs exactly the steps under `hops`, in order. It refuses unsafe edits. Comments do not reflect your edits.
#   kubectl upgrade-cp show PLAN                        review it; prints the current summary and the digest
#   kubectl upgrade-cp explain STEP                     what a step does, and the defaults that this file leaves out
#   kubectl upgrade-cp apply PLAN --digest sha256:...   run what was reviewed"""
_FINDINGS = "# Findings of the checks. Every check that is not listed here has passed."
_PINNED = "# The cluster when the plan was made. `apply` refuses the plan if a control plane has changed since."

_NAMED = 5
# how the first line of a hop and of a stage starts
_HOP, _STAGE = "- ", "  - "


def write(plan: Plan) -> str:
    """Return the text of the plan file. The same plan always gives the same text. It is valid in YAML 1.1 and 1.2."""
    if plan.converted_from is not None:
        return plan.converted_from.text
    return "".join(f"{line}\n" for line in (*_summary(plan), *_fields(plan), *trailer_lines(plan)))


def _summary(plan: Plan) -> Iterator[str]:
    rows = overview(plan)
    width = max(map(len, rows))
    yield f"# {title(plan)}"
    yield from (f"#   {label:<{width}}  {text}" for label, text in rows.items())
    yield "#"
    shown = visible(plan.origin) or "by kubectl upgrade-cp."
    yield f"# Generated {shown}{' ...' if len(shown) < len(plan.origin) else ''}"
    yield _USAGE


def _fields(plan: Plan) -> Iterator[str]:
    for key, value in encode(plan).items():
        if key == "preflight":
            yield from (_FINDINGS, *write_yaml({key: list(group_findings(plan.preflight))}))
        elif key == "hops":
            yield from (*_explained(plan, write_yaml({key: value})), _PINNED)
        else:
            yield from write_yaml({key: value})


def _explained(plan: Plan, lines: Iterable[str]) -> Iterator[str]:
    """Put a comment before each hop and each stage."""
    comments = _comments(plan)
    for line in lines:
        if line.startswith((_HOP, _STAGE)):
            margin = line[: line.index("-")]
            yield from (f"{margin}# {comment}" for comment in next(comments).splitlines())
        yield line


def _comments(plan: Plan) -> Iterator[str]:
    """One comment for each hop and each stage, in the order of the file. A hop's comment may be empty."""
    for hop in plan.hops:
        yield hop_comment(hop, staying_pools(plan, hop)) if len(plan.hops) > 1 else ""
        for stage, targets in zip(hop.stages, targets_of_hop(plan, hop), strict=True):
            yield stage_comment(plan, hop, stage, targets)


def hop_comment(hop: Hop, staying: tuple[Pool, ...]) -> str:
    """Name the pools that this hop does not upgrade. Empty when there are none."""
    if not staying:
        return ""
    pools = " and ".join(f"{pool.name} at {pool.kubelet}" for pool in staying)
    return (
        f"This hop upgrades only the control planes and their kubelets to {hop.to}. Pools that are not upgraded: "
        f"{pools}. Kubelets may be three minor versions older than the API server, and each hop that a pool skips "
        "saves a drain."
    )


def stage_comment(plan: Plan, hop: Hop, stage: Stage, targets: tuple[Target, ...]) -> str:
    """Say which nodes the stage upgrades, how many at once, what it does to them, and what follows."""
    does = step_titles(type(planned.step) for planned in stage.steps)
    lines = [f"{stage_nodes(stage, targets)}: {does}."]
    upgrade = plan.purpose == "upgrade" and bool(hop.steps_of(KubeadmUpgrade))
    lines += [*_reasons(stage, upgrade=upgrade), *_workarounds(stage)]
    left = [
        worker.pool.programs for worker in targets if isinstance(worker, Worker) and worker.pool.programs is not None
    ]
    if left and stage.steps_of(InstallKubelet):
        lines.append(f"The kubelets are upgraded already, but kubeadm, kubectl or a package is still at {min(left)}.")
    lines += _limits(stage)
    after = stage.after
    if after is not None and after.soak_seconds is not None:
        lines.append(f"Then the cluster is monitored for {after.soak_seconds} s before the next stage.")
    if after is not None and after.pause:
        lines.append("Then the run pauses. Run `apply` again to continue.")
    return "\n".join(lines)


def stage_nodes(stage: Stage, targets: tuple[Target, ...]) -> str:
    """Say which nodes the stage works on, and how many at once."""
    return f"{_describe_targets(stage, targets)}{_describe_concurrency(stage, targets)}"


def _reasons(stage: Stage, *, upgrade: bool) -> list[str]:
    """Explain the steps and fields that are not self-explanatory."""
    lines = []
    on_control_planes = bool(stage.steps_of(WaitControlPlane))
    renews = on_control_planes and bool(stage.steps_of(Renewal))
    if renews or stage.has(upgrades_in_one_restart):
        lines.append(
            "kubeadm first writes the new files to a temporary copy. This node's API server is down for a few "
            "seconds while they replace the old ones."
        )
        if stage.steps_of(KubeadmUpgrade):
            lines[-1] += " `kubeadm upgrade` then finds them up to date and runs its remaining phases."
    if stage.holds_connections:
        lines.append(
            "holdConnections makes clients wait for the API server instead of failing. Firewall rules that expire by "
            "themselves delay new connections to its port, and its key in etcd's masterleases is deleted, so that the "
            "Service `kubernetes` keeps its endpoint. Set the field to false to restart without that."
        )
    if stage.steps_of(KubeadmPreflight) and any(not step.repeat_preflight for step in stage.steps_of(KubeadmApply)):
        lines.append("kubeadm-preflight runs kubeadm's checks before the node is changed, so kubeadm-apply need not.")
    if stage.steps_of(KubeletViaEndpoint):
        lines.append(
            "While kubeadm replaces a node's etcd and API server, its kubelet connects to the cluster's endpoint. "
            "Otherwise the kubelet would wait for the API server that is being replaced, and kubeadm would take three "
            "times as long."
        )
    if stage.steps_of(BackupEtcd) and upgrade:
        lines.append(
            "As long as these backups exist, `kubectl upgrade-cp rollback` can undo this hop. Data written after the "
            "upgrade is kept."
        )
    return lines


def _workarounds(stage: Stage) -> list[str]:
    """Explain the steps and fields that work around the behavior of kubeadm, the kubelet or etcd."""
    lines = []
    kubeadm = stage.steps_of(KubeadmUpgrade)
    if any(step.apiserver_grace_seconds < KUBELETS_GRACE for step in kubeadm):
        lines.append(
            "Open watches keep the old API server running for 30 s after it has closed its port. To avoid that wait, "
            "it gets a second SIGTERM after apiserverGraceSeconds."
        )
    if any(step.nudge_kubelet for step in kubeadm):
        lines.append(
            "A kubelet needs 10 to 15 s to notice that the old static pod is gone, unless its mirror pod changes. "
            "nudgeKubelet annotates the mirror pod for that reason."
        )
    if stage.steps_of(CleanKubeletFlags):
        lines.append(
            "These nodes skip a minor version whose kubeadm removes flags from kubeadm-flags.env. Newer kubelets do "
            f"not start with those flags, so {CleanKubeletFlags.NAME} removes them."
        )
    if stage.steps_of(EmulateVersion):
        lines.append(
            "Until the stage end-emulation, the new API servers serve and store only what the emulated version "
            "supports. During that time the upgrade can be rolled back without losing data."
        )
    return lines


def _limits(stage: Stage) -> list[str]:
    """Explain the stage's limits whose names do not say enough."""
    lines = []
    if any(step.when == "needed" for step in stage.steps_of(RebootStep)):
        lines.append("A node is rebooted only if it needs it, for example for a new kernel.")
    if stage.max_failures:
        lines.append(
            f"No more nodes start once more than {stage.max_failures} have failed. After any failure, `apply` exits "
            "with code 5. A failed node that is still cordoned or not Ready counts against maxUnavailable."
        )
    if any(step.on_timeout == "skip-node" for step in stage.steps_of(DrainNode)):
        lines.append("A node whose drain times out is uncordoned and skipped. Skipped nodes are listed at the end.")
    if stage.steps_ahead and not stage.works_on_pool:
        lines.append(f"The steps up to {stage.steps_ahead[-1].name} may run during the first node's kubeadm-preflight.")
    elif stage.steps_ahead:
        lines.append(f"Meanwhile, the next nodes run the steps up to {stage.steps_ahead[-1].name} and stay in service.")
    if stage.drain_limit_seconds is not None:
        lines.append(f"No more nodes start once the drains of one `apply` have taken {stage.drain_limit_seconds} s.")
    if stage.window is not None and not isinstance(stage.targets, PoolTargets):
        lines.append(f"Control planes start only if all of them fit into the window {stage.window}, and then finish.")
    elif stage.window is not None:
        lines.append(f"A node starts only if it is expected to finish within the window {stage.window}.")
    return lines


def _describe_targets(stage: Stage, targets: tuple[Target, ...]) -> str:
    chosen = stage.targets
    if isinstance(chosen, PoolTargets):
        nodes = several(len(targets), "node")
        if chosen.count and targets:
            nodes += f" ({some_of([target.name for target in targets], _NAMED)})"
        return f"Pool {chosen.pool}, {nodes}"
    if chosen == "all":
        return f"All {len(targets)} nodes"
    if isinstance(chosen, str):
        return "The cluster" if chosen == "cluster" else _managed(chosen, targets)
    return some_of(chosen, _NAMED)


def _managed(chosen: str, targets: tuple[Target, ...]) -> str:
    """Name the objects, and how many Machines their strategies replace at once."""
    entries = [target.entry for target in targets if isinstance(target, Managed)]
    described = [
        f"{entry.namespace}/{entry.name} ({entry.replicas} Machines, {_describe_strategy(entry)})"
        if isinstance(entry, MachineDeployment)
        else f"{entry.namespace}/{entry.name}"
        for entry in entries
    ]
    kind = "MachineDeployments" if chosen == "machineDeployments" else "Topologies of the Clusters"
    return f"{kind} {some_of(described, _NAMED)}" if described else kind


def _describe_strategy(entry: MachineDeployment) -> str:
    if entry.strategy == "OnDelete":
        return "OnDelete: replaced only when they are deleted"
    return f"maxSurge {entry.max_surge}, maxUnavailable {entry.max_unavailable}"


def _describe_concurrency(stage: Stage, targets: tuple[Target, ...]) -> str:
    if len(targets) <= 1:
        return ""
    if stage.workers_in_parallel:
        control_planes = sum(isinstance(target, ControlPlane) for target in targets)
        if control_planes == len(targets):
            return ", one at a time"
        if control_planes:
            return f", control planes one at a time, workers {stage.workers_at_once or PARALLEL} at a time"
        return f", {stage.workers_at_once or PARALLEL} at a time"
    return f", at most {stage.max_unavailable} at a time" if stage.max_unavailable else ", one at a time"


def step_titles(kinds: Iterable[type[Step]]) -> str:
    """The titles of the steps that change something; if there are none, the titles of the waits."""
    steps = [kind for kind in kinds if kind.WORK != "housekeeping"]
    titles = [step.TITLE for step in steps if not step.WAITS] or [step.TITLE for step in steps]
    return "; ".join(dict.fromkeys(titles))
