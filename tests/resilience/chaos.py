"""Upgrades with random faults and random behaviour of their operators, reproducible by seed.

`python -m tests.resilience.chaos [--seeds N] [--first K]`
"""

import argparse
import asyncio
import json
import os
import sys
from collections import Counter
from collections.abc import Callable, Coroutine, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from random import Random
from typing import Any

from bench.figures import print_error, print_figure
from kubectl_upgrade.engine.remote.actions import unit_stem
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.model.errors import PlanError, UpgradeError
from kubectl_upgrade.model.names import CORDON_ANNOTATION
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import targets_of
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh, reboot
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Json
from tests.resilience.conflicting_changes import LOCK, Quorum, stale_changes
from tests.resilience.crash_matrix import undisturbed
from tests.resilience.world import TO, cluster, difference, state_of
from tests.support.operator import Operator, lock_of

# the calls of an undisturbed run with three control planes and two workers; faults hit one of these or a later one
_CALLS = 3000
_ROUNDS = 20


@dataclass
class Outcome:
    """The result of one seed."""

    seed: int
    injected: int = 0
    stops: list[str] = field(default_factory=list)
    wrong: str = ""


@dataclass
class Scenario:
    """One cluster, its operators, and what has happened so far."""

    random: Random
    model: ModelCluster
    outcome: Outcome
    expected: dict[str, Any]
    """the state after an undisturbed run"""
    cordoned: str = ""
    """a worker that somebody has cordoned"""
    stale: bool = False
    """the last apply said that the plan is stale"""
    operators: list[Operator] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.first = Operator(self.model, self.model.folder)
        self.operators.append(self.first)
        self.quorum = Quorum(self.model)

    def new_operator(self) -> Operator:
        name = f"other{len(self.operators)}"
        self.operators.append(Operator(self.model, Folder(100 + len(self.operators), name), name))
        return self.operators[-1]


def run_seed(seed: int) -> Outcome:
    """Run the simulation of one seed."""
    outcome = Outcome(seed)
    random = Random(seed)  # noqa: S311 - reproducible, no secret
    model = cluster(control_planes=random.choice((3, 3, 3, 1)), seed=seed)
    expected = undisturbed(len(model.control_planes)).state
    try:
        outcome.wrong = loop.run(_simulate(Scenario(random, model, outcome, expected)), seed=seed)
    except Exception as bug:  # noqa: BLE001 - a broken seed must not hide the others
        outcome.wrong = f"{type(bug).__name__}: {bug}"
    outcome.injected += len(model.faults.struck)
    return outcome


async def _simulate(scenario: Scenario) -> str:
    if scenario.random.random() < 0.2:
        scenario.cordoned = "w1"
        await _cordon(scenario, "w1", unschedulable=True)
    plan = await scenario.first.plan()
    scenario.model.faults.points = 0
    _add_faults(scenario)
    operator = scenario.first
    watch = asyncio.create_task(scenario.quorum.watch())
    for number in range(_ROUNDS):
        done, operator, plan = await _next_action(scenario, operator, plan, quiet=number > _ROUNDS // 2)
        if done:
            watch.cancel()
            return await _check_result(scenario, plan)
    watch.cancel()
    return f"not finished after {_ROUNDS} rounds: {scenario.outcome.stops[-3:]}"


def _add_faults(scenario: Scenario) -> None:
    """Add one to six faults at random calls."""
    random, faults = scenario.random, scenario.model.faults
    for _ in range(random.randint(1, 6)):
        nth, node = random.randint(1, _CALLS), random.choice(sorted(scenario.model.nodes))
        seconds = random.choice((1.0, 10.0, 60.0, 200.0))
        kind = random.randrange(7)
        if kind == 0:
            faults.add(Fault(kind="client-kill", moment="", nth=nth))
        elif kind == 1:
            faults.acts[nth] = partial(
                _run_later, scenario, partial(cut_ssh, scenario.model, scenario.model.nodes[node], seconds)
            )
        elif kind == 2:
            faults.acts[nth] = partial(
                _run_later, scenario, partial(reboot, scenario.model, scenario.model.nodes[node])
            )
        elif kind == 3:
            faults.add(Fault(kind="api-unreachable", moment="", nth=nth // 3, seconds=min(seconds, 120.0)))
        elif kind == 4:
            faults.add(Fault(kind="kubeadm-killed", moment="", nth=random.randint(1, 200)))
        elif kind == 5:
            faults.add(Fault(kind="action-fails", moment="", nth=random.randint(1, 250)))
        else:
            faults.add(Fault(kind="client-freeze", moment="", nth=nth, seconds=seconds * 5))


def _run_later(scenario: Scenario, what: Callable[[], None]) -> None:
    """Cause the fault right after the current call, which may come from the same node."""
    scenario.outcome.injected += 1
    scenario.model.later(0.0, what)


async def _next_action(
    scenario: Scenario, operator: Operator, plan: Plan, *, quiet: bool
) -> tuple[bool, Operator, Plan]:
    """The next action of an operator. Returns whether the upgrade is done, and who goes on with which plan."""
    if scenario.stale:  # the error message says: abort and plan again
        scenario.stale = False
        return False, operator, await _abort_and_plan(scenario, operator, plan)
    choice = 0.0 if quiet else scenario.random.random()
    if choice < 0.55:
        return await _apply(scenario, operator, plan), operator, plan
    if choice < 0.75:
        successor = scenario.new_operator()
        return await _take_over(scenario, operator, successor, plan), successor, plan
    if choice < 0.85:
        rival = scenario.new_operator()
        results = await asyncio.gather(_apply(scenario, operator, plan), _apply(scenario, rival, plan))
        winner = rival if await _holds_lock(scenario, rival) else operator
        # the slower operator may start a plan again that only has workers left
        return any(results) and not await _lock_holder(scenario), winner, plan
    return False, operator, await _abort_and_plan(scenario, operator, plan)


async def _apply(scenario: Scenario, operator: Operator, plan: Plan) -> bool:
    return await _finish_apply(scenario, operator.go_on(plan), plan)


async def _finish_apply(scenario: Scenario, apply: Coroutine[Any, Any, History], plan: Plan) -> bool:
    """Returns whether the upgrade is done. Otherwise the error is kept, and the operator waits a while."""
    before = len(scenario.model.landed)
    try:
        history = await apply
    except ClientKilled:
        scenario.outcome.stops.append("killed")
    except PlanError as error:
        scenario.outcome.stops.append(f"PlanError: {error.message}")
        scenario.stale = True
        # an operator who is told to create a new plan does so, even if every kubelet has the new version
        return "stale" not in error.message and await _at_target(scenario, plan) and not await _lock_holder(scenario)
    except UpgradeError as error:
        _check_claims(scenario, error, before)
        if "--ignore-workload" in error.fix:  # every fault here passes by itself, and none harms a workload
            raise AssertionError(f"a false stop: {error.message}") from error
        scenario.outcome.stops.append(f"{type(error).__name__}: {error.message}")
    else:
        if history.left_down:
            raise AssertionError(f"a false outage: {history.left_down}")
        return True
    await asyncio.sleep(scenario.random.choice((0, 30, 300)))
    return False


def _check_claims(scenario: Scenario, error: UpgradeError, before: int) -> None:
    """Check that the error message is true."""
    if "nothing was changed" in error.message:
        changed = [landed for landed in scenario.model.landed[before:] if LOCK not in landed.what]
        if changed:
            raise AssertionError(f"{error.message!r}, but {changed[0]}")


async def _take_over(scenario: Scenario, operator: Operator, successor: Operator, plan: Plan) -> bool:
    """The successor takes over after a while, when the first operator still works or is frozen."""
    old = asyncio.create_task(_apply(scenario, operator, plan))
    await asyncio.sleep(scenario.random.uniform(0, 900))
    done = await _apply(scenario, successor, plan)
    return (bool(await old) or done) and not await _lock_holder(scenario)


async def _abort_and_plan(scenario: Scenario, operator: Operator, plan: Plan) -> Plan:
    """Abort and make a new plan. If that fails, the old plan stays."""
    try:
        await operator.abort_unfinished(plan)
        return await operator.plan()
    except (UpgradeError, ClientKilled) as error:
        scenario.outcome.stops.append(f"abort: {type(error).__name__}: {error}")
        await asyncio.sleep(scenario.random.choice((0, 30, 300)))
        return plan


async def _lock_holder(scenario: Scenario) -> str:
    """The run that holds the lock, or an empty string."""
    found = await lock_of(scenario.model)
    return found.run if found is not None else ""


async def _holds_lock(scenario: Scenario, operator: Operator) -> bool:
    return await operator.can_resume(await _lock_holder(scenario))


async def _at_target(scenario: Scenario, plan: Plan) -> bool:
    nodes = scenario.model.nodes.values()
    return plan.cluster.to == TO and all(node.kubelet.version == TO for node in nodes)


async def _cordon(scenario: Scenario, name: str, *, unschedulable: bool) -> None:
    api = simulated_world(scenario.model).cluster
    await api.patch(f"/api/v1/nodes/{name}", {"spec": {"unschedulable": unschedulable or None}})


async def _check_result(scenario: Scenario, plan: Plan) -> str:
    """Check everything that has to be true at the end."""
    model = scenario.model
    model.faults.clear()
    await asyncio.sleep(600)
    if scenario.cordoned:
        node = await simulated_world(model).cluster.get(f"/api/v1/nodes/{scenario.cordoned}")
        if not node["spec"].get("unschedulable") or CORDON_ANNOTATION in node["metadata"].get("annotations", {}):
            return f"the cordon of {scenario.cordoned}, which is not ours, is gone"
        await _cordon(scenario, scenario.cordoned, unschedulable=False)
    found = await state_of(model)
    return (
        difference(found, scenario.expected)
        or _repeated_actions(model)
        or stale_changes(model)
        or _unrecorded_actions(scenario, plan)
        or next(iter(model.stopped_together + scenario.quorum.violations), "")
    )


def _repeated_actions(model: ModelCluster) -> str:
    """Name actions that succeeded twice. A unit's name contains run and step, so each may succeed only once."""
    done = Counter(record.unit.rpartition("-")[0] for record in model.trace if record.exit_code == 0)
    repeated = [stem for stem, count in done.items() if count > 1]
    return f"done twice: {repeated}" if repeated else ""


def _unrecorded_actions(scenario: Scenario, plan: Plan) -> str:
    """Name an action of this plan that was not written to a journal before it started."""
    begun: dict[str, float] = {}
    stored_runs = [stored for owner in scenario.operators for runs in owner.folder.runs.values() for stored in runs]
    for stored in stored_runs:
        for text in stored.entries:
            _note_start(begun, stored.run, json.loads(text), scenario.model)
    stems = {unit_stem(stored.run, step_id) for stored in stored_runs for step_id in _step_ids(plan)}
    for record in scenario.model.trace:
        stem = record.unit.rpartition("-")[0]
        if stem in stems and begun.get(stem, float("inf")) > record.started + 0.001:
            return f"{record.action} on {record.node} began at {record.started} without an intent"
    return ""


def _note_start(begun: dict[str, float], run: str, entry: Json, model: ModelCluster) -> None:
    if entry["event"] == "step-begins":
        hop, stage, target, step = entry["subject"].split("/")
        at = (datetime.fromisoformat(entry["at"]) - model.epoch).total_seconds()
        stem = unit_stem(run, StepId(hop, stage, target, step))
        begun[stem] = min(at, begun.get(stem, at))


def _step_ids(plan: Plan) -> list[StepId]:
    return [
        StepId(str(hop.to), stage.stage, target.name, planned.name)
        for hop in plan.hops
        for stage in hop.stages
        for target in targets_of(plan, hop, stage)
        for planned in stage.steps
    ]


def main(words: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.resilience.chaos")
    parser.add_argument("--seeds", type=int, default=10_000)
    parser.add_argument("--first", type=int, default=0)
    args = parser.parse_args(words)
    seeds = range(args.first, args.first + args.seeds)
    with ProcessPoolExecutor(os.cpu_count()) as pool:
        outcomes = [report_error(outcome) for outcome in pool.map(run_seed, seeds, chunksize=16)]
    return report(outcomes)


def report_error(outcome: Outcome) -> Outcome:
    """Print errors at once, as ten thousand seeds take half an hour."""
    if outcome.wrong:
        stops = "\n  ".join(stop.partition("\n")[0] for stop in outcome.stops)
        print_error(f"seed {outcome.seed}: {outcome.wrong}\n  {stops}")
    return outcome


def report(outcomes: Sequence[Outcome]) -> int:
    """Print the figures. Returns 1 if there was an error."""
    wrong = [outcome for outcome in outcomes if outcome.wrong]
    print_figure("chaos-wrong", len(wrong), "seeds", "== 0")
    print_figure("chaos-survived", sum(not o.wrong and not o.stops for o in outcomes), "seeds", ">= 1")
    print_figure("chaos-stopped-safe", sum(not o.wrong and bool(o.stops) for o in outcomes), "seeds", ">= 1")
    print_figure("chaos-injected", sum(outcome.injected for outcome in outcomes), "faults", ">= 1")
    print_figure("chaos-refused", sum("LockedError" in stop for o in outcomes for stop in o.stops), "applies", ">= 1")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
