"""An operator who plans and applies upgrades of a simulated cluster."""

import asyncio
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest

from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.cli.applying.new_plan_advice import with_plan_command
from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.cleanup.abort import abort
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.events import Event, Note, StageBegins, StepBegins, StepEnds
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.lock import Holder, hash_nonce, holder
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Limits, Stop
from kubectl_upgrade.model.errors import ApiError, LockedError, StoppedError, UpgradeError
from kubectl_upgrade.model.names import CORDON_ANNOTATION, LOCK_PATH, RECORD_ANNOTATION, RUN_LABEL, TEST_POD_LABEL
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.state import Folder, StoredRun
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import World
from kubectl_upgrade.world.downloads_directory import DownloadsDirectory
from tests.support import following


async def leftovers(model: ModelCluster) -> list[str]:
    """What runs have left on nodes and in the cluster."""
    api = simulated_world(model).cluster
    left = [lease["metadata"]["name"] for lease in await api.list(LOCK_PATH.rpartition("/")[0])]
    left = [name for name in left if name.startswith("upgrade-cp")]
    left += [pod["metadata"]["name"] for pod in await api.list("/api/v1/pods", labels=TEST_POD_LABEL)]
    for obj in await api.list("/api/v1/nodes"):
        metadata = obj["metadata"]
        marks = {RUN_LABEL, CORDON_ANNOTATION, RECORD_ANNOTATION} & {
            *metadata.get("labels", {}),
            *metadata.get("annotations", {}),
        }
        left += [f"{metadata['name']}: {mark}" for mark in marks]
        left += [f"{metadata['name']}: cordoned"] if obj["spec"].get("unschedulable") else []
    for node in model.nodes.values():
        left += [f"{node.name}: {what}" for what, is_there in _on_node(node).items() if is_there]
    return left


def _on_node(node: Any) -> dict[str, bool]:
    return {"fence": node.fence is not None, "units": bool(node.units), "bundle": node.bundle, "endpoint": _away(node)}


def _away(node: Any) -> bool:
    return bool(node.kept_server or node.kubelet.conf_via_endpoint or node.kubelet.via_endpoint)


def assert_upgraded(model: ModelCluster, to: str = "v1.35.4") -> None:
    """Check that every component of every node has the version."""
    version = Version.parse(to)
    for node in model.nodes.values():
        assert node.kubelet.version == node.packages["kubelet"] == node.packages["kubeadm"] == version, node.name
        for component, pod in node.static_pods.items():
            assert component == "etcd" or pod.image.endswith(f":{version}"), f"{node.name}: {pod.image}"


def changed_nodes(model: ModelCluster) -> set[str]:
    """Nodes where more than preparation has run."""
    non_disruptive = {"apt-fetch-packages", "pull-images", "backup-etcd", "try-kubelet", "try-control-plane"}
    non_disruptive |= {"take-pod-baseline", "forecast-drains", "clean-up"}
    return {record.node for record in model.trace if record.action not in non_disruptive}


def restarted_control_planes(model: ModelCluster) -> set[str]:
    """Control planes on which the replacement of the components has started."""
    return {record.node for record in model.trace if record.action == "replace-control-plane"}


async def lock_of(model: ModelCluster) -> Holder | None:
    """The holder of the lock. Asks again while the API is away."""
    for _ in range(1000):
        try:
            return await holder(simulated_world(model).cluster)
        except ApiError, ClientKilled:
            await asyncio.sleep(5)
    raise AssertionError("the API stays unavailable")


async def unfinished_run(model: ModelCluster) -> str:
    """The run that holds the lock or, without a lock, of which a fence is left; an empty string if there is none."""
    found = await lock_of(model)
    fences = [node.fence.run for node in model.nodes.values() if node.fence is not None]
    return found.run if found is not None else next(iter(fences), "")


@dataclass
class Operator:
    """A person with a state folder who runs `plan`, `apply` and `abort`."""

    model: ModelCluster
    folder: Folder | None = None
    name: str = "ops"
    stop: Stop = field(default_factory=Stop)
    events: list[Event] = field(default_factory=list)
    limits: Limits = field(default_factory=Limits)
    on_event: Callable[[Event], None] | None = None
    hooks: Mapping[str, str] | None = None
    """those of this person's machine: name → hash"""
    ignored: frozenset[str] = frozenset()
    """workloads, as --ignore-workload names them"""
    downloads: Path | None = None
    """the directory of --downloads-dir"""

    async def plan(self, to: str = "v1.35.4", options: Options | None = None) -> Plan:
        world = self.world()
        options = options or Options(availability_probe=False)
        return plan_upgrade(await check_upgrade(world, RequestedVersion.parse(to), options))

    async def apply(self, plan: Plan, take_over: str = "") -> History:
        """Apply the plan as a new process would."""
        self.stop = Stop()
        world, command = self.world(), ApplyCommand(take_over=take_over)
        apply_options = ApplyOptions(
            who=f"{self.name}@test",
            watch=self._watch,
            stop=self.stop,
            limits=self.limits,
            ignored_workloads=self.ignored,
        )
        with self._heeding_advice(plan, command):
            ready = await preflight(world, plan, take_over)
            command.note_run_acquired()
            return await execute(world, ready, apply_options)

    async def plan_and_crash(self, fault: Fault, plan: Plan | None = None, take_over: str = "") -> Plan:
        """Apply, by default a new plan, until the fault kills the client."""
        plan = plan or await self.plan()
        self.model.faults.add(fault)
        with pytest.raises(ClientKilled):
            await self.apply(plan, take_over)
        return plan

    async def abort(self, *leave_out: str, run: str = "", plan: Plan | None = None) -> list[str]:
        """Abort the run, and return what the command tells."""
        before = len(self.events)
        apply_options = ApplyOptions(who=f"{self.name}@test", watch=self._watch, stop=Stop())
        with self._heeding_advice(plan):
            await abort(self.world(), apply_options, frozenset(leave_out), run=run, plan=plan)
        return [event.line for event in self.events[before:] if isinstance(event, Note)]

    async def go_on(self, plan: Plan) -> History:
        """Apply, with `--take-over` if the run belongs to another state directory or only its fences are left."""
        held = await unfinished_run(self.model)
        return await self.apply(plan, held if held and not await self.can_resume(held) else "")

    async def abort_unfinished(self, plan: Plan) -> None:
        """End this plan's unfinished run, if any: with `--run` if it belongs to another state directory."""
        held = await unfinished_run(self.model)
        if held and not await self.can_resume(held):
            await self.abort(run=held, plan=plan)
        elif held or self.begun_run():
            await self.abort()

    def begun_run(self) -> StoredRun | None:
        """The unfinished run in this operator's state directory."""
        newest = [runs[-1] for runs in (self.folder or self.model.folder).runs.values() if runs]
        return next((stored for stored in newest if not stored.finished), None)

    async def can_resume(self, run: str) -> bool:
        """Whether `apply` alone can go on with the run: the operator's state directory has the nonce of the lock."""
        own, found = self.begun_run(), await lock_of(self.model)
        return own is not None and own.run == run and (found is None or hash_nonce(own.nonce) == found.nonce_hash)

    def world(self) -> World:
        downloads = DownloadsDirectory(self.downloads) if self.downloads else None
        return replace(simulated_world(self.model, self.folder, self.hooks), downloads=downloads)

    def successor(self) -> Operator:
        """Somebody with another state folder, who may take the run over."""
        return Operator(self.model, Folder(7, "successor"))

    async def run_id(self) -> str:
        """The id of the run that holds the lock."""
        found = await holder(simulated_world(self.model).cluster)
        assert found is not None
        return found.run

    @contextmanager
    def _heeding_advice(self, plan: Plan | None, command: ApplyCommand | None = None) -> Iterator[None]:
        """Pass the notes and the error of a command to tests/support/following, as the program would print them."""
        loop = asyncio.get_running_loop()
        before, ending, failed = len(self.events), [], False
        try:
            yield
        except UpgradeError as error:
            ending = [str(error), with_plan_command(plan, error) if plan and command else error.fix]
            failed = not isinstance(error, StoppedError)
            # after a lost lock, only the next apply can find out what the other client has done
            if command and error.resumable and not isinstance(error, LockedError):
                ending.append(str(command.after(error)))
            raise
        finally:
            notes = [event.line for event in self.events[before:] if isinstance(event, Note)]
            scene = following.Scene(self.model, self.world, loop.time, plan, failed)
            following.notice_message("\n".join(notes), scene)
            if ending:
                following.notice_message("\n".join(ending), scene)

    def _watch(self, event: Event) -> None:
        self.events.append(event)
        if self.on_event is not None:
            self.on_event(event)


def at_first(operator: Operator, matches: Callable[[Event], bool], action: Callable[[], object]) -> None:
    """Call `action` at the first event that matches."""

    def on_event(event: Event) -> None:
        if matches(event):
            operator.on_event = None
            action()

    operator.on_event = on_event


def when_stage_begins(operator: Operator, stage: str, action: Callable[[], object]) -> None:
    """Call `action` when the stage begins. The checks have run by then."""
    at_first(operator, lambda event: isinstance(event, StageBegins) and event.stage == stage, action)


def when_step_begins(operator: Operator, target: str, step: str, action: Callable[[], object]) -> None:
    """Call `action` when the target's step begins."""
    at_first(operator, lambda e: isinstance(e, StepBegins) and (e.id.target, e.id.step) == (target, step), action)


def when_step_ends(operator: Operator, target: str, step: str, action: Callable[[], object]) -> None:
    """Call `action` when the target's step has ended."""
    at_first(operator, lambda e: isinstance(e, StepEnds) and (e.id.target, e.id.step) == (target, step), action)


def when_noted(operator: Operator, text: str, action: Callable[[], object]) -> None:
    """Call `action` when the run prints a note with this text."""
    at_first(operator, lambda event: isinstance(event, Note) and text in event.line, action)
