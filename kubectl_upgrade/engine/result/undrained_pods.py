"""Finds the pods that were restarted or replaced on nodes whose kubelet was upgraded without a drain."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field

from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.facts.raw_objects import namespaced_name
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.ids import TargetId
from kubectl_upgrade.planfile.stages.targets import StageTarget
from kubectl_upgrade.steps.traits import installs_kubelet
from kubectl_upgrade.workloads.health import ADD_ONS, DAEMON_SET, POD, Health, Workload
from kubectl_upgrade.workloads.regressions.node_record import NodeState, has_finished
from kubectl_upgrade.workloads.replicas import replica

# A container that ignores SIGTERM is restarted only after its grace period, which is 30 s by default.
_RESTART_SECONDS = 35


@dataclass(slots=True)
class _Watched:
    """The upgraded nodes whose pods are still being compared, because a restart may show late."""

    nodes: dict[str, tuple[journal_event.Undrained, float]] = field(default_factory=dict)
    """node → its pods before, and when they were first compared"""


async def record_undrained_pods(run: Run, stage_target: StageTarget, state: NodeState) -> None:
    """Record the Ready pods of a node that the stage has not disrupted yet, if they stay on it."""
    stage, now = stage_target.stage, run.world.clock.now().timestamp()
    run.state(_Watched).nodes.pop(state.name, None)
    if not (stage.has(installs_kubelet) and stage.changes_kubelet_undrained) or DAEMON_SET in state.health.unread:
        return
    # a rollback's second pass over the control plane restores a kubelet that its first pass has already installed
    if Version.parse(state.node["status"]["nodeInfo"]["kubeletVersion"]) == stage_target.hop.to:
        return
    pods = {}
    for raw in state.pods:
        pod = None if has_finished(raw) else replica(raw, now)
        if pod and pod.ready and not pod.terminating and pod.workload.runs_pods:
            pods[pod.uid] = namespaced_name(raw), pod.workload.kind, pod.workload.name, pod.restarts
    since = int(now + run.clocks_ahead.get("", 0))
    await run.history.record(journal_event.Undrained(str(stage_target), since=since, pods=pods))


async def note_killed_pod(run: Run, subject: str, name: str) -> None:
    """Record that the kubelet has rejected or stopped a pod. Lists of the cluster omit run-to-completion pods."""
    if subject in run.history.undrained and name not in run.history.changed_pods.get(subject, {}):
        await run.history.record(journal_event.PodsChanged(subject, pods={name: "removed"}))


async def compare_undrained_pods(run: Run, health: Health, done: Collection[str]) -> None:
    """Record which pods of the upgraded, undrained nodes have changed, according to `health`, a list of the cluster.

    Each node is compared on every call, until a restart has had time to show. `done` has the targets
    (`hop/stage/target`) that were waiting for their first comparison when the list was requested.
    """
    history, watched, now = run.history, run.state(_Watched).nodes, run.world.clock.monotonic()
    if POD in health.unread:
        return
    done = [subject for subject in sorted(done) if subject in history.undrained]
    watched |= {TargetId.parse(subject).target: (history.undrained[subject], now) for subject in done}
    restarts = {pod.uid: pod.restarts for name in health.instances if watched for pod in health.live(name)}
    for node, (before, since) in list(watched.items()):
        if now - since >= _RESTART_SECONDS:
            watched.pop(node, None)
        changes = dict(_changes(before, restarts, health))
        if before.subject in done or not changes.keys() <= history.changed_pods.get(before.subject, {}).keys():
            await history.record(journal_event.PodsChanged(before.subject, pods=changes, compared=True))


def _changes(before: journal_event.Undrained, restarts: Mapping[str, int], health: Health) -> Iterator[tuple[str, str]]:
    """Yield the name of each pod that has changed since `before`, with `restarted`, `replaced` or `removed`."""
    for uid, (name, kind, owner, earlier_restarts) in before.pods.items():
        workload = Workload(kind, owner)
        if restarts.get(uid, 0) > earlier_restarts:
            yield name, "restarted"
        elif uid not in restarts and workload not in ADD_ONS:
            yield name, "replaced" if health.tally(workload).newest >= before.since else "removed"
