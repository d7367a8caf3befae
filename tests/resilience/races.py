"""Several operators want the same cluster, and old clients wake up after a take-over.

`python -m tests.resilience.races [--seeds N]`
"""

import argparse
import asyncio
import contextlib
import os
import sys
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from random import Random

from bench.figures import print_error, print_figure
from kubectl_upgrade.model.errors import LockedError, PlanError, StepError, UpgradeError
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from tests.resilience.conflicting_changes import LOCK, stale_changes
from tests.resilience.crash_matrix import undisturbed
from tests.resilience.world import cluster, difference, state_of
from tests.support.operator import Operator, lock_of

RACERS = 8
# some are longer than a run, so the old client wakes during or after the successor's work
_FROZEN = (30.0, 300.0, 1200.0, 4000.0)


def racing_operators(seed: int) -> str:
    """Eight operators apply the same plan at the same time. Returns the error, or an empty string if one succeeded."""

    async def scenario() -> str:
        model = cluster(1, 1, seed)
        racers = [Operator(model, Folder(n, f"racer{n}"), f"racer{n}") for n in range(RACERS)]
        plan = await racers[0].plan()
        ended = await asyncio.gather(*(_apply(racer, plan, seed + n) for n, racer in enumerate(racers)))
        winners = [n for n, error in enumerate(ended) if error is None]
        losers = [error for error in ended if error is not None]
        if len(winners) != 1:
            return f"{len(winners)} winners: {[str(error)[:200] for error in losers]}"
        unexpected = [error for error in losers if not isinstance(error, LockedError)]
        if unexpected:
            return f"a loser got {unexpected[0]!r}"
        nameless = [str(error) for error in losers if "racer" not in str(error)]
        return f"a loser did not learn who won: {nameless[0]}" if nameless else stale_changes(model)

    return _run_or_report(scenario, seed)


async def _apply(racer: Operator, plan: Plan, seed: int) -> UpgradeError | None:
    await asyncio.sleep(Random(seed).random() / 5)  # noqa: S311 - reproducible, no secret
    try:
        assert not (await racer.apply(plan)).left_down, "a false outage"
    except UpgradeError as error:
        return error
    return None


def racing_take_overs(seed: int) -> str:
    """Three operators take over a stopped run at the same time. At most one may succeed."""
    random = Random(seed)  # noqa: S311 - reproducible, no secret

    async def scenario() -> str:
        model = cluster(random.choice((1, 3)), seed=seed)
        first = Operator(model, model.folder)
        plan = await first.plan()
        model.faults.add(Fault(kind="client-kill", moment="", nth=model.faults.points + random.randint(60, 900)))
        with contextlib.suppress(ClientKilled):
            await first.apply(plan)
        held = await lock_of(model)
        if held is None:
            return ""
        successors = [Operator(model, Folder(n, f"successor{n}"), f"successor{n}") for n in range(3)]
        ended = await asyncio.gather(
            *(_take_over(successor, plan, held.run, seed + n) for n, successor in enumerate(successors))
        )
        if sum(error is None for error in ended) > 1:
            return "two of them finished the run"
        unexpected = [e for e in ended if e is not None and not isinstance(e, LockedError)]
        if unexpected:
            return f"a successor got {unexpected[0]!r}"
        if all(ended):  # each was overtaken by another, so the run is stopped and the next try goes on
            again = await _take_over(successors[0], plan, held.run, seed)
            if again is not None:
                return f"nobody won, and then: {again!r}"
        await asyncio.sleep(600)
        return stale_changes(model) or difference(await state_of(model), wanted[len(model.control_planes)])

    wanted = {count: undisturbed(count).state for count in (1, 3)}
    return _run_or_report(scenario, seed)


async def _take_over(successor: Operator, plan: Plan, run: str, seed: int) -> UpgradeError | None:
    await asyncio.sleep(Random(seed).random() / 5)  # noqa: S311 - reproducible, no secret
    try:
        assert not (await successor.apply(plan, run)).left_down, "a false outage"
    except UpgradeError as error:
        return error
    return None


def waking_client(seed: int) -> str:
    """A frozen client wakes after a take-over. It may only complete the request that it was sending."""
    random = Random(seed)  # noqa: S311 - reproducible, no secret

    async def scenario() -> str:
        model = cluster(random.choice((1, 3)), seed=seed)
        old, successor = Operator(model, model.folder), Operator(model, Folder(9, "successor"), "successor")
        plan = await old.plan()
        points = len(undisturbed_points[len(model.control_planes)])
        nth = model.faults.points + random.randint(60, points)
        model.faults.add(Fault(kind="client-freeze", moment="", nth=nth, seconds=random.choice(_FROZEN)))
        frozen = asyncio.create_task(_apply(old, plan, 0))
        while not model.faults.struck and not frozen.done():
            await simulated_world(model).clock.sleep(1)
        held = await lock_of(model)
        if held is None or frozen.done():
            await frozen
            return ""
        successor_error = await _take_over(successor, plan, held.run, seed)
        old_error = await frozen
        return _check_waking(model, successor_error, old_error) or await _finish(model, successor, plan)

    undisturbed_points = {count: undisturbed(count).points for count in (1, 3)}
    return _run_or_report(scenario, seed)


def _check_waking(model: ModelCluster, successor_error: UpgradeError | None, old_error: UpgradeError | None) -> str:
    if successor_error is not None and not isinstance(successor_error, (LockedError, PlanError, StepError)):
        return f"the successor got {successor_error!r}"
    if old_error is None and successor_error is None and not _ended_by_old(model):
        return "both say that they finished the run"
    return stale_changes(model)


def _ended_by_old(model: ModelCluster) -> bool:
    """Whether the old client had finished everything except the end of the run."""
    last = [landed for landed in model.landed if landed.what.startswith("delete") and landed.what.endswith(LOCK)]
    return len(last) == 1


async def _finish(model: ModelCluster, successor: Operator, plan: Plan) -> str:
    """One more apply finishes the upgrade, whatever happened before."""
    held = await lock_of(model)
    if held is not None:
        error = await _take_over(successor, plan, held.run, 0)
        if error is not None:
            return f"it cannot be finished: {error!r}"
    return ""


def _run_or_report(scenario: object, seed: int) -> str:
    try:
        return str(loop.run(scenario(), seed=seed))  # type: ignore[operator]  # a coroutine function
    except Exception as bug:  # noqa: BLE001 - a broken seed must not hide the others
        return f"{type(bug).__name__}: {bug}"


SCENARIOS = {"racers": racing_operators, "takers": racing_take_overs, "wakes": waking_client}


def run_scenario(game_and_seed: tuple[str, int]) -> str:
    """Run one of the scenarios with a seed."""
    scenario, seed = game_and_seed
    return SCENARIOS[scenario](seed)


def main(words: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.resilience.races")
    parser.add_argument("--seeds", type=int, default=1000)
    parser.add_argument("--first", type=int, default=0)
    args = parser.parse_args(words)
    races = [(scenario, args.first + seed) for scenario in SCENARIOS for seed in range(args.seeds)]
    with ProcessPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(run_scenario, races, chunksize=16))
    wrong = [(race, failure) for race, failure in zip(races, results, strict=True) if failure]
    for (scenario, seed), failure in wrong:
        print_error(f"{scenario} {seed}: {failure}")
    for scenario in SCENARIOS:
        print_figure(f"races-{scenario}-wrong", sum(race[0] == scenario for race, _ in wrong), "seeds", "== 0")
    print_figure("races-seeds-of-each", args.seeds, "seeds", ">= 1000")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
