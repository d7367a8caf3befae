"""Prepare nodes before an upgrade: download packages and images there, and try the new version."""

from dataclasses import dataclass, field, replace
from functools import partial
from itertools import takewhile

from kubectl_upgrade.differences.compare import compare, shows_differences
from kubectl_upgrade.engine.handlers.forecast import Forecaster, drains_of
from kubectl_upgrade.engine.handlers.read_once import ObjectsRead
from kubectl_upgrade.engine.handlers.uploads import Uploader
from kubectl_upgrade.engine.loop.stage import for_each_target
from kubectl_upgrade.engine.remote.load_guard import LoadGuard
from kubectl_upgrade.engine.remote.output import report_line
from kubectl_upgrade.engine.run_state.events import (
    Note,
    StageBegins,
    StepBegins,
    StepEnds,
    TargetBegins,
    TargetEnds,
    Watch,
)
from kubectl_upgrade.engine.run_state.retry import retry_api, run_limited
from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.engine.try_pod.network import network_warnings, without_network
from kubectl_upgrade.engine.try_pod.pod_start import PodStart
from kubectl_upgrade.engine.try_pod.runner import PodTestRunner
from kubectl_upgrade.engine.try_pod.scheduling import PodScheduling, delete_test_pods
from kubectl_upgrade.facts.network import read_pod_network
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.forecast.result import Forecast
from kubectl_upgrade.model.errors import StoppedError, UpgradeError
from kubectl_upgrade.model.names import PREPARE_RUN_ID
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.tagged_lines import Tag, lines_with_tag
from kubectl_upgrade.operations.standalone_actions import FENCE, OpenNode, open_node, release_node, require_no_run
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import Hop, Plan, Stage
from kubectl_upgrade.planfile.stages.targets import node_targets, targets_of
from kubectl_upgrade.steps.components.etcd import BackupEtcd
from kubectl_upgrade.steps.forecast import ForecastDrains
from kubectl_upgrade.steps.software.binaries import TryControlPlane
from kubectl_upgrade.steps.software.uploads import UploadFiles
from kubectl_upgrade.steps.targets import NodeTarget, Target, WholeCluster, machine
from kubectl_upgrade.steps.try_pod import TakePodBaseline
from kubectl_upgrade.world import World


def stages_to_prepare(hop: Hop) -> list[Stage]:
    """The stages of a plan's first hop that `prepare` runs."""
    return [
        stage
        for stage in takewhile(lambda stage: stage.is_non_disruptive, hop.stages)
        if not stage.steps_of(BackupEtcd)
    ]


@dataclass(slots=True)
class Prepared:
    """The result on one node."""

    tried: list[str] = field(default_factory=list)
    """lines that the trials printed"""
    error: UpgradeError | None = None
    """why the node is not ready"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Preparation:
    """Runs the stages of a plan's first hop that only prepare nodes. Backups are left to the upgrade."""

    world: World
    plan: Plan
    watch: Watch
    stop: Stop
    found: dict[str, Prepared] = field(default_factory=dict)
    """results by node name"""
    forecasts: list[Forecast] = field(default_factory=list)
    """one for each step forecast-drains that ran; `plan` writes at most one into a hop"""
    comparisons: dict[str, journal_event.Differences] = field(default_factory=dict)
    """id of a trial that has passed → what the upgrade will change on its node"""
    read: ObjectsRead = field(default_factory=ObjectsRead)
    """lets a trial skip reading all objects again if the same trial on another node has read them"""
    guard: LoadGuard = field(default_factory=LoadGuard)
    """keeps the trials from overloading a live API server"""
    test_pods: dict[str, PodStart] = field(default_factory=dict)
    """by node name"""
    disconnected: list[str] = field(default_factory=list)
    """the nodes on which new pods have no network"""

    async def prepare(self) -> None:
        """Prepare all nodes, also after one has failed, but no further control plane node after one was overloaded.

        This takes no lock and sets no label. It fences each node while it works there; an upgrade that starts meanwhile
        replaces the fence. LockedError if an upgrade is running.
        """
        await require_no_run(self.world)
        self.stop.finishes_step = True
        for hop in self.plan.hops[:1]:
            for stage in stages_to_prepare(hop):
                targets = targets_of(self.plan, hop, stage)
                self.watch(StageBegins(str(hop.to), stage.stage, tuple(target.name for target in targets)))
                await for_each_target(partial(self._prepare, hop, stage), stage, targets)
        await self._check_last_node()
        await run_limited(self._release, [target for target in node_targets(self.plan) if target.name in self.found])
        await delete_test_pods(
            self.world.cluster, self.world.clock, lambda line: self.watch(Note(line)), PREPARE_RUN_ID[:8]
        )
        await self._report_network()

    async def _report_network(self) -> None:
        """If a test pod had no network, fill `disconnected` and print the warnings."""
        if any(start.network_error for start in self.test_pods.values()):
            cluster = self.world.cluster
            nodes = await retry_api(self.world.clock, partial(read_nodes, cluster))
            network = await read_pod_network(cluster, nodes)
            self.disconnected.extend(without_network(self.test_pods, network, sorted(self.test_pods)))
            for warning in network_warnings(self.test_pods, network):
                self.watch(Note(warning))

    async def _check_last_node(self) -> None:
        """Wait for the last control plane that ran a trial to recover from that load, and record its error if not."""
        node = self.found.get(self.guard.last_node)
        if node and node.error is None and not self.stop.reason:
            try:
                await self.guard.finish()
            except UpgradeError as error:
                node.error = error

    def _forecast_follows(self, hop: Hop, stage: Stage, target: NodeTarget) -> bool:
        stages = stages_to_prepare(hop)
        later = stages[stages.index(stage) + 1 :]
        return any(other.steps_of(ForecastDrains) and target in targets_of(self.plan, hop, other) for other in later)

    async def _prepare(self, hop: Hop, stage: Stage, target: Target) -> None:
        """Run one stage on one node, unless the node has failed earlier. Its result or error goes into `found`."""
        if isinstance(target, WholeCluster):
            return
        if self.stop.reason:
            if unfinished := self.found.get(target.name):
                unfinished.error = unfinished.error or StoppedError(self.stop.reason)
            return
        node = self.found.setdefault(target.name, Prepared())
        if node.error is None:
            names = str(hop.to), stage.stage, target.name
            self.watch(TargetBegins(*names))
            try:
                await self._run_steps(hop, stage, target, node)
            except UpgradeError as error:
                node.error = error
                self.watch(TargetEnds(*names, "stopped" if isinstance(error, StoppedError) else "failed"))
            else:
                self.watch(TargetEnds(*names, "done"))

    async def _run_steps(self, hop: Hop, stage: Stage, target: NodeTarget, node: Prepared) -> None:
        clock = self.world.clock
        guard = self.guard if isinstance(target, ControlPlane) else None
        opened = await open_node(self.world, machine(target), self.plan.cluster.ca_hash, self.stop, guard)
        for planned in stage.steps:
            step_id = StepId(str(hop.to), stage.stage, target.name, planned.name)
            action = planned.step.action(target, self.plan.cluster_configuration)
            if action is None:
                continue
            if isinstance(planned.step, TryControlPlane) and self._forecast_follows(hop, stage, target):
                action = replace(action, args=(*action.args, "keep-snapshot"))
            if guard:
                guard.raise_if_given_up(action, opened.machine, self.stop.command)
            began = clock.monotonic()
            self.watch(StepBegins(step_id, planned.step.TITLE))
            progress = partial(report_line, self.watch, step_id)
            act = partial(opened.act, step_id, self.read.with_proof(planned.step, action), progress)
            if isinstance(planned.step, UploadFiles):
                await opened.fenced(partial(self._uploader(opened, hop, target, step_id).run, planned.step, step_id))
            if isinstance(planned.step, ForecastDrains):
                forecaster = Forecaster(
                    world=self.world,
                    plan=self.plan,
                    drains=drains_of(self.plan, hop, planned.step),
                    machine=opened.machine,
                    fence=FENCE,
                    progress=progress,
                )
                self.forecasts.append(await forecaster.run(act))
            else:
                if isinstance(planned.step, TakePodBaseline):
                    output = await self._pod_test(opened, step_id).run(planned.step, action)
                else:
                    output = await act()
                    self.read.remember(planned.step, output)
                node.tried += lines_with_tag(output.splitlines(), Tag.TRIED, Tag.NOT_TRIED)
                if shows_differences(planned.step):
                    self.comparisons[str(step_id)] = compare(str(step_id), output, hop.to, opened.machine)
            self.watch(StepEnds(step_id, "done", clock.monotonic() - began))

    def _uploader(self, opened: OpenNode, hop: Hop, target: NodeTarget, step_id: StepId) -> Uploader:
        progress = partial(report_line, self.watch, step_id)
        return Uploader(
            world=self.world,
            plan=self.plan,
            hop=hop,
            target=target,
            fence=FENCE,
            stop=self.stop,
            act=partial(opened.act, progress=progress),
            progress=progress,
        )

    def _pod_test(self, opened: OpenNode, step_id: StepId) -> PodTestRunner:
        world, progress = self.world, partial(report_line, self.watch, step_id)
        return PodTestRunner(
            nodes=world.nodes,
            machine=opened.machine,
            scheduling=PodScheduling(
                cluster=world.cluster,
                clock=world.clock,
                short_run_id=PREPARE_RUN_ID[:8],
                node=opened.machine.name,
                progress=progress,
            ),
            act=lambda action: opened.act(step_id, action, progress),
            last=opened.last_attempt(step_id),
            on_start=lambda start: self.test_pods.update({opened.machine.name: start}),
        )

    async def _release(self, target: NodeTarget) -> None:
        await release_node(self.world, machine(target), lambda line: self.watch(Note(line)))
