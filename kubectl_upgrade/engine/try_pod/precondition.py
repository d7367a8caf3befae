"""Stops a run before its first change if the pods that its drains evict could not start, or would have no network."""

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from kubectl_upgrade.causes.last_warning import last_warnings
from kubectl_upgrade.engine.run_state.retry import run_limited, until
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.engine.try_pod.more_tests import check_earlier_baselines, take_baseline, try_control_plane
from kubectl_upgrade.engine.try_pod.network import by_node, network_warnings, without_network
from kubectl_upgrade.engine.try_pod.pod_start import PodStart, PodStarts
from kubectl_upgrade.facts.network import read_pod_network
from kubectl_upgrade.model.cluster.network import PodNetwork
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import ApiError, PreflightError, StepError
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.unknown import Maybe
from kubectl_upgrade.planfile.plan import PARALLEL, Hop, Plan, Stage
from kubectl_upgrade.planfile.stages.targets import StageTarget, stages_of, targets_of
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.steps.try_pod import TakePodBaseline
from kubectl_upgrade.text.formatting import visible

# so many nodes get a second pod before the run stops, and so many errors are quoted
_FEW = 3
# a network pod may only be restarting
_NETWORK_SECONDS, _NETWORK_EVERY_SECONDS = 60, 5


@dataclass(slots=True)
class _Receivers:
    """The nodes that would receive evicted pods, and what is known about them."""

    run: Run
    nodes: Sequence[NodeObject]
    names: Sequence[str]
    starts: dict[str, PodStart]
    """the result of each node's test pod. Further tests add to it"""
    network: Maybe[PodNetwork] = field(init=False)

    async def read_network(self) -> None:
        self.network = await self.run.api(lambda: read_pod_network(self.run.world.cluster, self.nodes))

    def disconnected(self) -> dict[str, str]:
        """Return the receivers that have no pod network, each with the evidence."""
        return without_network(self.starts, self.network, self.names)

    def broken(self) -> list[str]:
        """Return the receivers that have no pod network, or on which the test pod did not start."""
        disconnected = self.disconnected()
        return [name for name in self.names if name in disconnected or self._result(name) == "failed"]

    def usable(self) -> list[str]:
        """Return the receivers that may work. A full node receives no pods, so it is neither usable nor broken."""
        broken = set(self.broken())
        return [name for name in self.names if name not in broken and self._result(name) != "full"]

    def obstacle(self) -> str:
        """Why the pods of some drain would have nowhere to run; empty if they have."""
        usable, disconnected = self.usable(), self.disconnected()
        if not usable and disconnected:
            return "no node that would receive evicted pods has a working pod network"
        if not usable and self.broken():
            return "no node that would receive evicted pods can start a pod"
        if len(usable) == 1 and disconnected and _is_drained(self.run.plan, usable[0]):
            return f"no node that would receive the pods of {usable[0]} has a working pod network"
        return ""

    async def errors(self, names: Collection[str]) -> str:
        """Describe why pods fail on these nodes, in indented lines."""
        failed = [name for name in names if self._result(name) == "failed"]
        pods = {name: pod for name in failed[:_FEW] if (pod := self.starts[name].pod)}
        try:
            warnings = await last_warnings(self.run.world.cluster, list(pods.values()))
        except ApiError:
            warnings = {}
        of_pod = {name: warnings.get(pod) or visible(self.starts[name].why) for name, pod in pods.items()}
        of_network = without_network(self.starts, self.network, names)
        return by_node({name: "; ".join(filter(None, (of_network.get(name), of_pod.get(name)))) for name in names})

    def _result(self, name: str) -> str:
        return self.starts[name].result if name in self.starts else "untested"


async def require_pods_to_start(run: Run, hop: Hop, stage: Stage) -> None:
    """Raise PreflightError if evicted pods would have nowhere to run. Otherwise warn of the nodes on which pods fail.

    This follows the stage with take-pod-baseline, which has started a test pod on each node.
    """
    if run.history.changed_nodes(run.plan):
        return  # a partial upgrade would be worse than continuing
    starts = run.state(PodStarts).by_node
    targets = {target.name: StageTarget(hop, stage, target) for target in targets_of(run.plan, hop, stage)}
    on_all = stage.steps_of(TakePodBaseline)[0].control_planes
    tested = {name: target for name, target in targets.items() if on_all or isinstance(target.target, Worker)}
    await check_earlier_baselines(run, list(tested.values()))
    # The pods of an only worker move to a control plane node, which may have no baseline.
    if len(tested) > 1 and all(name in starts and starts[name].has_network for name in tested):
        return
    nodes = await run.api(run.node_list.fresh)
    receivers = _Receivers(run, nodes, _receivers(nodes), starts)
    await receivers.read_network()
    excuse, at_once = _why_not_required(run.plan), stage.workers_at_once or PARALLEL
    if not excuse and (receivers.broken() or _failed(starts) or not tested):
        await _test_the_rest(receivers, targets, at_once)
        await _test_again(receivers, tested, at_once)
    if run.plan.steps_of(DrainNode) and (obstacle := receivers.obstacle()):
        what = f"{obstacle}:\n{await receivers.errors(receivers.broken())}"
        if not excuse:
            raise PreflightError(f"nothing was changed, because {what}", fix=_way_out(receivers))
        run.note(f"warning: continuing because {excuse}, although {what}")
        return
    if failed := _failed(starts):
        errors = await receivers.errors(failed)
        run.note(f"warning: new pods do not start on these nodes, so their test pod will be skipped:\n{errors}")
    for warning in network_warnings(starts, receivers.network):
        run.note(warning)


def _failed(starts: Mapping[str, PodStart]) -> list[str]:
    return [name for name, start in starts.items() if start.result == "failed"]


def _is_drained(plan: Plan, name: str) -> bool:
    return any(
        target.name == name for _, stage, targets in stages_of(plan) if stage.steps_of(DrainNode) for target in targets
    )


def _why_not_required(plan: Plan) -> str:
    """Return why this plan continues even if no pod can start, or "" if it has to stop."""
    if not plan.steps_of(DrainNode):
        return "the plan drains no node"
    if plan.is_rollback:
        return "the plan is a rollback"
    if plan.waives(TakePodBaseline.NAME):
        return f"{TakePodBaseline.NAME} is waived"
    return ""


def _receivers(nodes: Sequence[NodeObject]) -> list[str]:
    """The nodes that take ordinary pods. If all nodes have taints, the cluster's pods must tolerate some of them."""
    schedulable = [node for node in nodes if node.ready and not node.cordoned and not node.windows]
    untainted = [node for node in schedulable if not node.taints]
    workers = [node for node in schedulable if not node.control_plane]
    return [node.name for node in untainted or workers or schedulable]


async def _test_the_rest(receivers: _Receivers, targets: Mapping[str, StageTarget], at_once: int) -> None:
    """Until a pod works, test the receivers that have no result, such as control planes and the workers that `--only`
    has left out.
    """
    run, starts = receivers.run, receivers.starts

    async def test(name: str) -> None:
        # a node outside the plan may be able to start pods
        if any(node in starts or node not in targets for node in receivers.usable()):
            return
        run.raise_if_stopped()
        target = targets[name].target
        if isinstance(target, ControlPlane):
            await try_control_plane(run, target)
        else:
            await take_baseline(run, targets[name])
        starts.setdefault(name, PodStart("untested"))

    await run_limited(test, [name for name in receivers.names if name in targets and name not in starts], at_once)


async def _test_again(receivers: _Receivers, tested: Mapping[str, StageTarget], at_once: int) -> None:
    """Before the run stops, give a few nodes a second pod, and the network pods some time."""
    run = receivers.run
    if not receivers.obstacle():
        return
    second = [tested[name] for name in receivers.broken() if name in tested]
    await run_limited(partial(take_baseline, run), second[:_FEW])
    before = receivers.disconnected()
    if not (before and receivers.obstacle()):
        return
    run.note(f"waiting up to {_NETWORK_SECONDS} s for network pods:\n{by_node(before)}")

    async def unready() -> str | None:
        run.raise_if_stopped()
        await receivers.read_network()
        return "they are not Ready" if receivers.disconnected() else None

    with suppress(StepError):
        await until(run.world.clock, "network pods", _NETWORK_SECONDS, unready, every_seconds=_NETWORK_EVERY_SECONDS)
    left = receivers.disconnected()
    if recovered := [tested[name] for name in before if name in tested and name not in left]:
        await run_limited(partial(take_baseline, run), recovered, at_once)
        await receivers.read_network()  # a crash-looping pod is Ready for a moment


def _way_out(receivers: _Receivers) -> str:
    repair = "repair the CNI plugin or the container runtime"
    if receivers.disconnected():
        repair = "repair these network pods (`kubectl describe pod` and `kubectl logs` show why they fail)"
    return (
        f"{repair}, then run apply again; to drain the nodes although evicted pods may not start, run `kubectl "
        f"upgrade-cp abort`, and then `plan` again with --waive '{TakePodBaseline.NAME}=REASON@until=YYYY-MM-DD'"
    )
