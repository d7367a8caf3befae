"""Run `apply` on 5,000 simulated workers, 10 % at a time. Compare its simulated time with an ideal schedule."""

import argparse
import asyncio
import resource
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from heapq import heapreplace

from bench.figures import MIB, print_figure
from kubectl_upgrade.cli.main import collect_garbage_less_often
from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.events import Event, StageBegins, StepEnds
from kubectl_upgrade.engine.run_state.history import History
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.planfile.plan import PARALLEL, Hop, Plan, PoolTargets, Stage
from kubectl_upgrade.planfile.stages.targets import targets_of_hop
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.targets import Target, Worker

_TARGET = RequestedVersion.parse("v1.35.4")


@dataclass
class Observed:
    """Counts steps and notes when each stage began, in simulated time."""

    steps: int = 0
    began: dict[str, float] = field(default_factory=dict)

    def watch(self, event: Event) -> None:
        if isinstance(event, StepEnds):
            self.steps += 1
        if isinstance(event, StageBegins):
            self.began[event.stage] = asyncio.get_running_loop().time()


def main(words: Sequence[str] = ()) -> None:
    """Make a plan, apply it and print the figures."""
    parser = argparse.ArgumentParser(prog="python -m bench.scale_apply", description=__doc__)
    parser.add_argument("--workers", type=int, default=5000)
    workers: int = parser.parse_args(words).workers
    collect_garbage_less_often()
    observed = Observed()
    model = sample(3, workers, pods_per_worker=1)
    cpu = time.process_time()
    plan, history, ended = loop.run(_apply(model, observed))
    cpu = time.process_time() - cpu
    took = ended - observed.began["prepare"]
    ideal = sum(_ideal(plan, history, hop) for hop in plan.hops)
    memory = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024 / MIB
    print_figure(f"apply-{workers}-to-ideal-schedule", took / ideal, "ratio", "<= 1.05")
    print_figure(f"apply-{workers}-virtual", took, "s", f"<= {1.05 * ideal:.0f}")
    print_figure(f"apply-{workers}-virtual-workers", ended - observed.began["workers"], "s", "")
    print_figure(f"apply-{workers}-cpu-per-step", 1000 * cpu / observed.steps, "ms", "<= 5")
    print_figure(f"apply-{workers}-steps", observed.steps, "", "")
    print_figure(f"apply-{workers}-memory", memory, "MiB", "<= 400")


async def _apply(model: ModelCluster, observed: Observed) -> tuple[Plan, History, float]:
    options = Options(availability_probe=False, max_unavailable="10%")
    plan = plan_upgrade(await check_upgrade(simulated_world(model), _TARGET, options))
    world = simulated_world(model)
    ready = await preflight(world, plan)
    history = await execute(world, ready, ApplyOptions(who="bench", watch=observed.watch, stop=Stop()))
    return plan, history, asyncio.get_running_loop().time()


def _ideal(plan: Plan, history: History, hop: Hop) -> float:
    """The duration of a hop under an ideal schedule, in which each step takes as long as it did in this run. A target
    starts as soon as another one in its stage is done, and only steps take time.
    """
    total = 0.0
    for stage, targets in zip(hop.stages, targets_of_hop(plan, hop), strict=True):
        groups = ((group, width) for group, width in _groups(stage, targets) if group)
        total += max(_seconds_of(history, hop, stage, group, width) for group, width in groups)
    return total


def _groups(stage: Stage, targets: Sequence[Target]) -> Iterator[tuple[list[Target], int]]:
    """The targets that are not workers, and the workers, each with how many the plan upgrades at a time."""
    workers: list[Target] = [target for target in targets if isinstance(target, Worker)]
    yield [target for target in targets if not isinstance(target, Worker)], 1
    if stage.workers_in_parallel:
        yield workers, stage.workers_at_once or PARALLEL
    else:
        yield workers, stage.most_unavailable(len(workers)) if isinstance(stage.targets, PoolTargets) else 1


def _seconds_of(history: History, hop: Hop, stage: Stage, targets: Sequence[Target], width: int) -> float:
    """The total duration if targets start in this order, `width` at a time, while as many others prepare."""
    free, free_to_prepare = [0.0] * width, [0.0] * width
    for target in targets:
        ahead, in_turn = (
            sum(history.seconds.get(f"{hop.to}/{stage.stage}/{target.name}/{planned.name}", 0) for planned in steps)
            for steps in (stage.steps_ahead, stage.steps_in_turn)
        )
        begins = max(free[0], free_to_prepare[0] + ahead)
        heapreplace(free_to_prepare, begins)
        heapreplace(free, begins + in_turn)
        if target is targets[0] and stage.works_on_pool:  # a pool's first worker finishes before the others start
            free = [begins + in_turn] * width
    return max(free)


if __name__ == "__main__":
    main(sys.argv[1:])
