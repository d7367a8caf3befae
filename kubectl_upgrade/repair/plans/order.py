"""Defines the order of a repair's stages. A plan with any other stages is refused, because safety depends on this
order.
"""

from collections.abc import Iterator
from typing import Literal

from kubectl_upgrade.repair.plans.plan import MEMBERS, EtcdRepair, Renewal, RepairPlan, RepairStage, Restore


def stages_for(plan: RepairPlan) -> tuple[RepairStage, ...]:
    """The stages that carry out the plan's repairs."""
    stages = [*_renewal(plan.renewal, wait=plan.restore is None)] if plan.renewal else []
    if plan.restore:
        stages += _restore(plan, plan.restore)
    elif plan.etcd:
        stages += _with_quorum(plan.etcd)
    stages.append(_together("kubelets", tuple(node.name for node in plan.workers), "renew-kubelet-certificate"))
    return tuple(stage for stage in stages if stage.targets)


def targets_of(plan: RepairPlan, stage: RepairStage, source: str) -> tuple[str, ...]:
    """The nodes of a stage. `source`: the node whose copy is restored."""
    if isinstance(stage.targets, tuple):
        return stage.targets
    return tuple(node.name for node in plan.control_planes if (node.name == source) == (stage.targets == "source"))


def _together(name: str, targets: tuple[str, ...], *steps: str) -> RepairStage:
    return RepairStage(stage=name, targets=targets, parallel=True, steps=steps)


def _in_turn(name: str, targets: tuple[str, ...] | Literal["source", "others"], *steps: str) -> RepairStage:
    return RepairStage(stage=name, targets=targets, steps=steps)


def _renewal(renewal: Renewal, *, wait: bool) -> Iterator[RepairStage]:
    """Yield the stages that renew certificates. `wait` is False if no API server can start until etcd is restored."""
    yield _together("keep-stopped", renewal.keep_stopped, "stop-control-plane")
    # no etcd member has quorum until its peers have valid certificates too
    yield _together("certificates", renewal.together, "renew-expired-certificates")
    starting = tuple(name for name in renewal.together if wait and name not in renewal.keep_stopped)
    yield _together("start", starting, "wait-api-server")
    yield _in_turn("certificates-in-turn", renewal.in_turn, "renew-expired-certificates", "wait-api-server")


def _with_quorum(etcd: EtcdRepair) -> Iterator[RepairStage]:
    """Yield the stages that repair an etcd that has quorum. A stage without targets is dropped later."""
    first = etcd.healthy[:1]
    yield _together("prepare", etcd.rejoin, "prepare-etcd-repair")
    yield _in_turn("backup", first, "backup-etcd")
    yield _together("stop", etcd.rejoin, "stop-control-plane")
    # all at once, because etcd adds no member while another one is unreachable
    yield _in_turn("remove-members", first if etcd.remove_members else (), "remove-etcd-members")
    if etcd.defragment:
        yield _in_turn("compact", first, "compact-etcd")
        yield _in_turn("defragment", etcd.healthy, "defragment-etcd")
    yield _in_turn("alarms", first if etcd.members else (), "disarm-etcd-alarms")
    yield _in_turn("rejoin", etcd.rejoin, "join-etcd")
    yield _together("verify", tuple(sorted((*etcd.healthy, *etcd.rejoin))), "wait-api-server")
    yield _in_turn("gone", first if etcd.gone else (), "delete-nodes")


def _restore(plan: RepairPlan, restore: Restore) -> Iterator[RepairStage]:
    everyone = tuple(node.name for node in plan.control_planes)
    yield _together("prepare", everyone, "prepare-etcd-repair")
    yield _together("copy", tuple(copy.node for copy in restore.copies), "copy-etcd-data")
    yield _in_turn("trial", "source" if restore.trial else (), "try-restore")
    yield _together("stop", everyone, "stop-control-plane")
    yield _in_turn("restore", "source", "restore-etcd")
    yield _in_turn("rejoin", "others" if everyone[1:] else (), "join-etcd")
    yield _together("verify", everyone, "wait-api-server")
    yield _in_turn("locks", "source" if restore.source != MEMBERS else (), "remove-restored-locks")
    yield _in_turn("gone", "source" if plan.gone else (), "delete-nodes")
