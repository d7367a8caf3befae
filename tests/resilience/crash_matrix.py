"""Interrupts every step at five moments and in every way, and kills what replaces a control plane after each phase.

`python -m tests.resilience.crash_matrix [--every N] [--only CASE]`
"""

import argparse
import gc
import os
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from functools import cache, partial
from itertools import batched, product
from typing import Any, Literal

from bench.figures import print_error, print_figure
from kubectl_upgrade.model.errors import PlanError, UpgradeError
from kubectl_upgrade.model.run.read_proof import without_proof
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.controllers.restarts import cut_ssh, reboot
from kubectl_upgrade.simulation.faults import ClientKilled, Fault, Point
from kubectl_upgrade.simulation.state import Folder
from tests.resilience.branches import Branches
from tests.resilience.world import (
    CONTAINERD,
    MAINTENANCE,
    ONE_MINOR_BACK,
    TO,
    TWO_MINORS_ON,
    cluster,
    difference,
    plan_for,
    state_of,
)
from tests.support.operator import Operator, lock_of

type How = Literal["client-kill", "ssh-cut", "node-reboot", "kubeadm-killed"]
type State = Literal["kept", "deleted", "elsewhere"]
type FinishedAction = tuple[str, str, tuple[str, ...]]
"""node, action, arguments"""

_BEGINS, _DONE = "step-begins ", "step-done "
MOMENTS = ("before intent", "after intent", "mid-action", "after effect", "after record")
_CUT_SECONDS = 60.0
_BATCH_SIZE = 60
# actions that are killed after each of their phases
_KILLED = ("kubeadm", "replace-", "restore-control-plane")


@dataclass(frozen=True)
class Case:
    """One crash at the nth call of a run."""

    control_planes: int
    step: str
    """the step's id"""
    moment: str
    how: How
    state: State
    nth: int
    node: str
    phase: str = ""
    action: str = ""
    """the action that is killed after this phase"""
    to: Version = TO
    """the target version"""

    def __str__(self) -> str:
        shape = f"{self.control_planes}" if self.to == TO else f"{self.control_planes}-{self.to}"
        return f"{shape}:{self.step}:{self.phase or self.moment}:{self.how}:{self.state}"


@dataclass(frozen=True)
class Undisturbed:
    """An undisturbed run: its calls, and the state of the cluster afterwards."""

    points: tuple[Point, ...]
    state: dict[str, Any]
    finished: Counter[FinishedAction]
    """how often each action succeeds: once, or once in each hop if its arguments contain no version"""


@cache
def undisturbed(control_planes: int, to: Version = TO) -> Undisturbed:
    """Run an upgrade to this version without any fault."""
    model = cluster(control_planes)

    async def scenario() -> Undisturbed:
        operator = Operator(model, model.folder)
        plan = await plan_for(operator, to)
        model.faults.points = 0
        model.faults.crossed = []
        await operator.apply(plan)
        crossed = tuple(model.faults.crossed)
        await operator.world().clock.sleep(120)
        return Undisturbed(crossed, await state_of(model), _succeeded(model))

    return loop.run(scenario())


def cases(control_planes: int, to: Version = TO) -> Iterator[Case]:
    """All cases, made from the calls of an undisturbed run."""
    points = undisturbed(control_planes, to).points
    for step, begin, end in _steps(points):
        hop, stage, target, name = step.split("/")
        del hop, stage, name
        node = "cp1" if target == "cluster" else target
        at = dict(zip(MOMENTS, (begin, begin + 1, _middle(points, begin, end), end, end + 1), strict=True))
        for moment, how in product(MOMENTS, ("client-kill", "ssh-cut", "node-reboot")):
            states: Sequence[State] = ("kept", "deleted", "elsewhere") if how == "client-kill" else ("kept",)
            for state in states:
                yield Case(control_planes, step, moment, how, state, at[moment], node, to=to)  # type: ignore[arg-type]
        for number in range(begin, end):
            point = points[number - 1]
            if point.action.startswith(_KILLED) and point.phase and point.moment == "after":
                yield Case(
                    control_planes,
                    step,
                    "",
                    "kubeadm-killed",
                    "kept",
                    number,
                    point.node,
                    point.phase,
                    point.action,
                    to,
                )


def _steps(points: Sequence[Point]) -> Iterator[tuple[str, int, int]]:
    """Every step with the numbers of the calls that write its start and its end to the journal, counted from 1."""
    begun: dict[str, int] = {}
    for number, point in enumerate(points, 1):
        if point.call != "journal.append" or point.moment != "before":
            continue
        if point.path.startswith(_BEGINS):
            begun[point.path.removeprefix(_BEGINS)] = number
        elif point.path.startswith(_DONE):
            step = point.path.removeprefix(_DONE)
            yield step, begun[step], number


def _middle(points: Sequence[Point], begin: int, end: int) -> int:
    """A call in the middle of the action's phases, or else between the two journal entries."""
    phases = [number for number in range(begin + 2, end) if points[number - 1].phase]
    inside = phases or list(range(begin + 2, end)) or [end]
    return inside[len(inside) // 2]


def run_case(case: Case) -> str:
    """Why the case failed, or an empty string."""
    undisturbed(case.control_planes, case.to)  # it needs a loop of its own, so fill its cache first
    try:
        return loop.run(_run_scenario(case))
    except Exception as bug:  # noqa: BLE001 - a broken case must not hide the others
        return f"{type(bug).__name__}: {bug}"


def run_together(batch: Sequence[Case]) -> dict[Case, str]:
    """Like `run_case` for cases of the same run. That run is simulated once, and forked at the call of each case."""
    if len(batch) == 1:
        return {batch[0]: run_case(batch[0])}
    model, branches = cluster(batch[0].control_planes), Branches()
    results = dict.fromkeys(batch, "the run has not reached this call")
    own: Case | None = None

    def branch() -> None:
        nonlocal own
        gc.freeze()  # a collection would make each child copy all memory
        for case in (case for case in batch if case.nth == model.faults.points):
            result = branches.fork()
            if result is None:
                own = case
                model.faults.clear()
                _inject(model, case)
                return
            results[case] = result
        gc.unfreeze()

    async def scenario() -> None:
        first, plan = await _plan(model, batch[0])
        model.faults.acts.update({case.nth: branch for case in batch})
        first_error = await _apply(first, plan)
        if own:
            branches.finish(await _resume_and_compare(own, first, plan, first_error))

    undisturbed(batch[0].control_planes, batch[0].to)
    try:
        loop.run(scenario())
    except BaseException as bug:
        if own:
            branches.finish(f"{type(bug).__name__}: {bug}")
        raise
    return results


def _batches(chosen: Sequence[Case]) -> list[list[Case]]:
    by_run = defaultdict(list)
    for case in chosen:
        by_run[case.control_planes, case.to].append(case)
    return [list(batch) for same in by_run.values() for batch in batched(same, _BATCH_SIZE, strict=False)]


async def _plan(model: ModelCluster, case: Case) -> tuple[Operator, Plan]:
    first = Operator(model, model.folder)
    plan = await plan_for(first, case.to)
    model.faults.points = 0
    return first, plan


async def _run_scenario(case: Case) -> str:
    model = cluster(case.control_planes)
    first, plan = await _plan(model, case)
    model.faults.acts[case.nth] = partial(_inject, model, case)
    return await _resume_and_compare(case, first, plan, await _apply(first, plan))


async def _resume_and_compare(case: Case, first: Operator, plan: Plan, first_error: str) -> str:
    model = first.model
    if case.how in {"client-kill", "kubeadm-killed"} and not model.faults.struck:
        return "the fault has not struck"
    if first_error:
        second = first if case.state == "kept" else Operator(model, Folder(7, case.state), case.state)
        second_error = await _resume(second, plan)
        if second_error:
            return f"after one resume: {second_error} (the first apply: {first_error})"
    await first.world().clock.sleep(120)
    expected = undisturbed(case.control_planes, case.to)
    wrong = _repeated(model, expected) or next(iter(model.stopped_together), "")
    return wrong or difference(await state_of(model), expected.state)


def _inject(model: ModelCluster, case: Case) -> None:
    """Let the fault strike at the current call."""
    match case.how:
        case "client-kill":
            model.faults.add(Fault(kind="client-kill", moment=""))
        case "ssh-cut":
            cut_ssh(model, model.nodes[case.node], _CUT_SECONDS)
        case "node-reboot":
            # a moment later, as the current call may come from that node
            model.later(0.0, lambda: reboot(model, model.nodes[case.node]))
        case "kubeadm-killed":
            killed = Fault(kind="kubeadm-killed", node=case.node, action=case.action, phase=case.phase, moment="after")
            model.faults.add(killed)


async def _apply(operator: Operator, plan: Plan) -> str:
    try:
        await operator.apply(plan)
    except ClientKilled:
        return "killed"
    except UpgradeError as error:
        return f"{type(error).__name__}: {error.message}"
    return ""


async def _resume(operator: Operator, plan: Plan) -> str:
    """Apply again, with `--take-over` if another folder started the run and the lock exists."""
    held = await lock_of(operator.model)
    known = held is not None and any(
        stored.run == held.run for runs in operator.folder.runs.values() for stored in runs
    )
    try:
        await operator.apply(plan, held.run if held is not None and not known else "")
    except PlanError as error:
        # the run was finished except for the last entry of a lost journal, so every node is at the target
        if held is None and operator.name != "ops":
            return ""
        return f"{type(error).__name__}: {error.message}"
    except UpgradeError as error:
        return f"{type(error).__name__}: {error.message}"
    return ""


def _repeated(model: ModelCluster, expected: Undisturbed) -> str:
    """Actions that ran again although they had succeeded.

    Each apply skips the forecast only if the API shows that it may.
    """
    succeeded = _succeeded(model)
    further = {one for one in succeeded if one[1] == "forecast-drains" and one not in expected.finished}
    repeated = [f"{action} on {node}" for node, action, _ in succeeded - expected.finished - Counter(further)]
    return f"done more often than in an undisturbed run: {', '.join(repeated)}" if repeated else ""


def _succeeded(model: ModelCluster) -> Counter[FinishedAction]:
    """The arguments of the test pod's actions are left out, because each pod has another UID."""
    return Counter(
        (
            record.node,
            record.action,
            () if record.action in {"take-pod-baseline", "try-pod"} else without_proof(record.args),
        )
        for record in model.trace
        if record.exit_code == 0
    )


def main(words: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.resilience.crash_matrix")
    parser.add_argument("--every", type=int, default=1, help="only every Nth case")
    parser.add_argument("--only", default="", help="run one case, with its name from an error message")
    args = parser.parse_args(words)
    chosen = [case for count in (3, 1) for case in cases(count)][:: args.every]
    # the second hop has the same steps as the first, so few cases suffice there
    chosen += [case for count in (3, 1) for case in cases(count, TWO_MINORS_ON)][
        :: args.every * (1 if args.only else 31)
    ]
    # most steps of a rollback are those of an upgrade, so every fifth case suffices
    chosen += [case for count in (3, 1) for case in cases(count, ONE_MINOR_BACK)][
        :: args.every * (1 if args.only else 5)
    ]
    # most steps of a maintenance are its own
    chosen += [case for count in (3, 1) for case in cases(count, MAINTENANCE)][:: args.every]
    # only four steps differ from those of a maintenance, so a sample needs few cases
    chosen += [case for count in (3, 1) for case in cases(count, CONTAINERD)][
        :: 1 if args.every == 1 else args.every * 7 + 1
    ]
    if args.only:
        chosen = [case for case in chosen if str(case) == args.only]
    with ProcessPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(run_together, _batches(chosen)))
    wrong = [(case, failure) for batch in results for case, failure in batch.items() if failure]
    for case, failure in wrong:
        print_error(f"{case}: {failure}")
    print_figure("crash-matrix-wrong", len(wrong), "cases", "== 0")
    print_figure("crash-matrix-cases", len(chosen), "cases", ">= 300")
    for how, count in sorted(Counter(case.how for case in chosen).items()):
        print_figure(f"crash-matrix-{how}", count, "cases", ">= 1")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
