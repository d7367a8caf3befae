"""What the operators of a simulated cluster may decide, in the words in which they would say it."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from kubectl_upgrade.engine.remote.actions import unit_stem
from kubectl_upgrade.engine.run_state.events import Event, Note, StepEnds
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.lock import holder
from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.model.errors import (
    AlreadyDoneError,
    PlanError,
    PreflightError,
    StoppedError,
    UpgradeError,
    UsageError,
)
from kubectl_upgrade.model.versions import RequestedVersion, Version, image_version
from kubectl_upgrade.operations.plan import check_upgrade, plan_rollback, plan_upgrade
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import Plan, Waiver
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.stages.targets import left_behind, node_targets
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.restarts import join, leave, reboot
from kubectl_upgrade.simulation.faults import ClientKilled
from kubectl_upgrade.simulation.node import new_node
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from tests.resilience.edits import EDITS
from tests.resilience.skew import apiserver_of, too_far_apart
from tests.support.operator import Operator, unfinished_run

# seconds until an operator tries again: longer than any fault lasts
_PATIENCE = 600
_REFUSALS = (PlanError, PreflightError, UsageError)
# the probe's many calls change nothing
_OPTIONS = Options(availability_probe=False)
_WAIVER = Waiver(check="changed-since-upgrade", reason="they are saved", until="2026-12-31")


class DefectError(AssertionError):
    """Something that must never happen to a cluster has happened."""


@dataclass(slots=True)
class Situation:
    """A cluster and its operator at one moment."""

    model: ModelCluster
    operator: Operator
    plan: Plan | None = None
    """of the run that is stopped"""
    version: Version | None = None
    """what every node runs; None while an upgrade is half done"""
    before: Version | None = None
    """what every node ran before the last upgrade, unless that was rolled back"""
    states: dict[Version, Mapping[str, Any]] = field(default_factory=dict)
    """how the whole cluster was at each version, since people have changed it last"""
    edits: dict[str, float] = field(default_factory=dict)
    """what people have set, and when"""
    joined: int = 0
    """how many workers have joined"""
    skews: list[str] = field(default_factory=list)
    """versions that did not go together after some step"""


type Decide = Callable[..., Awaitable[str]]


async def upgrade(now: Situation, to: str, *how: str) -> str:
    """`upgrade v1.37.3`, in two steps with `two-step`, by kubeadm's restarts with `by-kubeadm`."""
    now.before = now.version or now.before
    return await _plan_and_apply(now, partial(plan_of_upgrade, now, to, *how), how)


async def plan_of_upgrade(now: Situation, to: str, *how: str) -> Plan:
    options = replace(_OPTIONS, two_step="two-step" in how, one_restart="by-kubeadm" not in how)
    return plan_upgrade(await check_upgrade(now.operator.world(), RequestedVersion.parse(to), options))


async def rollback(now: Situation, *how: str) -> str:
    """`rollback`; with `yes` the operator accepts that settings are lost. It has to be possible after each upgrade."""
    outcome = await _plan_and_apply(now, partial(plan_of_rollback, now, *how), how)
    if outcome.startswith("refused") and "yes" in how and now.before is not None and now.before < _newest(now):
        raise DefectError(f"an upgrade cannot be undone: {outcome}")
    return outcome


def _newest(now: Situation) -> Version:
    """The highest version of an API server."""
    images = (node.static_pods["kube-apiserver"].image for node in now.model.control_planes)
    return max(filter(None, map(image_version, images)))


async def plan_of_rollback(now: Situation, *how: str) -> Plan:
    options = replace(_OPTIONS, waivers=(_WAIVER,)) if "yes" in how else _OPTIONS
    return (await plan_rollback(now.operator.world(), options)).plan


async def apply(now: Situation, *how: str) -> str:
    """Go on with the plan of a stopped run."""
    return await _apply(now, now.plan, how) if now.plan is not None else "nothing to do"


async def take_over(now: Situation) -> str:
    """Somebody else goes on with the plan."""
    now.operator = Operator(now.model, Folder(len(now.model.clients), "successor"), "successor")
    return await apply(now)


async def abort(now: Situation) -> str:
    """End the stopped run. Each command that `abort` names has to lead to a plan."""
    if now.plan is None:
        return "nothing to do"
    events: list[Event] = []
    now.operator.on_event = events.append
    await _insist(now, partial(now.operator.abort_unfinished, now.plan))
    now.model.faults.clear()
    await asyncio.sleep(_PATIENCE)
    # as it says of a worker that did not answer
    await now.operator.abort_unfinished(now.plan)
    now.plan = None
    said = "\n".join(event.line for event in events if isinstance(event, Note))
    for command, to in re.findall(r"kubectl upgrade-cp (plan --to (\S+)|rollback)", said):
        make = partial(plan_of_upgrade, now, to) if to else partial(plan_of_rollback, now, "yes")
        try:
            await _insist(now, partial(_plan_without_blockers, make))
        except UpgradeError as error:
            raise DefectError(f"`{command}`, which abort names, is refused: {error.message}") from error
    return "done"


async def settle(now: Situation) -> str:
    """Bring everything to the newest version that is there. This has to be possible at any time."""
    await abort(now)
    versions = {node.kubelet.version for node in now.model.nodes.values()}
    versions |= {image_version(node.static_pods["kube-apiserver"].image) for node in now.model.control_planes}
    outcome = await upgrade(now, str(max(filter(None, versions))))
    if outcome.startswith("refused"):
        raise DefectError(f"no plan leads on: {outcome}")
    return outcome


async def reboot_node(now: Situation, name: str) -> str:
    """`reboot cp1`."""
    if name in now.model.nodes:
        reboot(now.model, now.model.nodes[name])
    return "done"


async def join_worker(now: Situation) -> str:
    """A worker joins, with a kubelet that fits every API server."""
    now.joined += 1
    version, number = min(map(apiserver_of, now.model.control_planes)), now.joined
    join(now.model, new_node(now.model.seed, f"new{number}", f"192.0.2.{200 + number}", version, version))
    now.states.clear()
    return "done"


async def remove_worker(now: Situation, name: str) -> str:
    """`remove w1`."""
    if name in now.model.nodes:
        leave(now.model, now.model.nodes[name])
        now.states.clear()
    return "done"


async def edit(now: Situation, what: str) -> str:
    """`edit corefile`: a person changes a setting. `edits.py` lists them."""
    await EDITS[what].make(now.operator.world().cluster)
    now.edits[what] = now.model.now
    now.states.clear()
    return "done"


DECISIONS: Mapping[str, Decide] = {
    "upgrade": upgrade,
    "rollback": rollback,
    "apply": apply,
    "take-over": take_over,
    "abort": abort,
    "settle": settle,
    "reboot": reboot_node,
    "join": join_worker,
    "remove": remove_worker,
    "edit": edit,
}


async def _plan_and_apply(now: Situation, make: Callable[[], Awaitable[Plan]], how: tuple[str, ...]) -> str:
    """Apply what the planner has written, as its reader understands it."""
    try:
        made = await _insist(now, partial(_plan_without_blockers, make))
    except _REFUSALS as error:
        return f"refused: {error.message}"
    # a person reads it first
    await asyncio.sleep(_PATIENCE)
    try:
        plan = load_checked(write(made).encode(), "the plan")
    except PlanError as error:
        if "plan again without --two-step" in error.message:
            return f"refused: {error.message}"
        raise DefectError(f"nobody may apply what was planned: {error.message}") from error
    if not plan.hops:
        _require_done(now, plan.cluster.to)
        return "nothing to do"
    if plan.is_rollback and plan.waivers:
        _forget_accepted(now, plan)
    if not plan.is_rollback:
        _forget_older_etcd(now, plan.cluster.to)
    now.version = None
    return await _apply(now, plan, how)


def _require_done(now: Situation, to: Version) -> None:
    """Nothing may be older than a plan without steps says."""
    for node in now.model.nodes.values():
        for name, version in {**node.packages, "the running kubelet": node.kubelet.version}.items():
            if version < to:
                raise DefectError(f"a plan to {to} has no steps, and {node.name} has {name} {version}")


async def _plan_without_blockers(make: Callable[[], Awaitable[Plan]]) -> Plan:
    """PreflightError if a check blocks the plan."""
    plan = await make()
    blockers = [f"{entry.check}: {entry.message}" for entry in plan.preflight if entry.result == "blocker"]
    if blockers:
        raise PreflightError("; ".join(blockers))
    return plan


def _forget_accepted(now: Situation, plan: Plan) -> None:
    """Settings that are newer than the backup may be lost, as the plan has a waiver for them."""
    made = min(now.model.nodes[entry.name].saved_states[entry.backup].made for entry in plan.control_planes)
    kept = {edit: at for edit, at in now.edits.items() if at < made or not EDITS[edit].in_backup}
    if kept != now.edits:
        now.states.clear()
    now.edits = kept


def _forget_older_etcd(now: Situation, to: Version) -> None:
    """No upgrade takes etcd back, and a later hop that was given up may have brought it further than `to` had it."""
    known = now.states.get(to, {"nodes": {}})["nodes"]
    images = {node.name: node.static_pods["etcd"].manifest_image for node in now.model.control_planes}
    if any(_etcd(image) > _etcd(known[name]["manifests"]["etcd"][0]) for name, image in images.items() if known):
        del now.states[to]


def _etcd(image: str) -> Version:
    version = etcd_version(image.rpartition(":")[2])
    assert version is not None
    return version


async def _apply(now: Situation, plan: Plan, how: tuple[str, ...]) -> str:
    """Apply until the plan is done or pauses, or the step after `until=` is done."""
    newest = _newest(now)
    outcome = await _apply_until(now, plan, how)
    if _newest(now) < newest:
        # all control planes are back, so that nothing is left to undo
        now.before = None
    return outcome


def _require_no_outage(history: History) -> None:
    """No decision and no fault harms an application."""
    if history.left_down:
        raise DefectError(f"the run would exit with 9: {history.left_down}")


async def _apply_until(now: Situation, plan: Plan, how: tuple[str, ...]) -> str:
    now.plan = plan
    paused = await _insist(now, partial(_pauses, now))
    until = next((word.removeprefix("until=") for word in how if word.startswith("until=")), "")

    def watch(event: Event) -> None:
        if isinstance(event, StepEnds):
            now.skews += too_far_apart(now.model)
            if str(event.id) == until and event.how != "failed":
                now.operator.stop.ask("Ctrl-C")

    async def go_on() -> None:
        await _stop_where_it_would(now, until, paused)
        try:
            _require_no_outage(await now.operator.go_on(plan))
        except (AlreadyDoneError, PlanError) as error:
            # it was killed when all was done but its last record
            if "already" not in error.message or await unfinished_run(now.model):
                raise

    now.operator.on_event = watch
    try:
        await _insist(now, go_on)
    except StoppedError:
        return "stopped"
    except UpgradeError as error:
        joined = "joined after the plan was created", "plan the rollback again and include new"
        if plan.is_rollback and any(words in f"{error}\n{error.fix}" for words in joined):
            # its operator does what it says
            await abort(now)
            return await rollback(now, "yes")
        raise DefectError(f"an accepted plan fails without any fault: {type(error).__name__}: {error}") from error
    others = now.model.nodes.keys() - {target.name for target in node_targets(plan)}
    now.plan, now.version = None, None if others or left_behind(plan) else plan.cluster.to
    return "done"


async def _stop_where_it_would(now: Situation, until: str, paused: int) -> None:
    """StoppedError if a fault has ended the client right after the step `until`, or right before it could say that the
    plan pauses: its operator looks before he goes on.
    """
    if _has_done(now, until) or await _pauses(now) > paused:
        raise StoppedError("the client has ended there")


async def _pauses(now: Situation) -> int:
    """How many pauses the unfinished run has reached, by its lock."""
    held = await holder(simulated_world(now.model).cluster)
    return len(held.paused) if held is not None else 0


def _has_done(now: Situation, until: str) -> bool:
    """Is the step done in the run that is unfinished, by the journal or by its node?"""
    run = now.operator.begun_run()
    if not until or run is None:
        return False
    stem = unit_stem(run.run, StepId(*until.split("/")))
    acted = any(record.unit.rpartition("-")[0] == stem and record.exit_code == 0 for record in now.model.trace)
    return acted or any(f'"event": "step-done", "subject": "{until}"' in entry for entry in run.entries)


async def _insist(now: Situation, act: Callable[[], Awaitable[Any]]) -> Any:
    """Try again after each fault. An error for which no fault is to blame is raised."""
    while True:
        struck = len(now.model.faults.struck)
        try:
            return await act()
        except StoppedError:
            raise
        except ClientKilled:
            pass
        except UpgradeError:
            if len(now.model.faults.struck) == struck:
                raise
        await asyncio.sleep(_PATIENCE)
