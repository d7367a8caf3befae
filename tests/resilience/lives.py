"""Random lives of clusters: upgrades, rollbacks, people who change their mind, and faults, reproducible by seed.

`python -m tests.resilience.lives [--seeds N] [--first K] [--only LIFE]`
"""

import argparse
import os
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, replace
from random import Random

from bench.figures import print_error, print_figure
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.targets import stage_targets
from tests.resilience.decisions import Situation, plan_of_rollback, plan_of_upgrade
from tests.resilience.edits import EDITS
from tests.resilience.life import Decision, Life, Lived, compare, defect_of, live

_VERSIONS = ("v1.34.4", "v1.35.2", "v1.35.4", "v1.36.3", "v1.36.8", "v1.37.1", "v1.37.3")
_MOST_DECISIONS = 5
_LONGEST_FAULT = 200
# a decision that passes no more points than this is one of a person at a keyboard
_FEW = 20


@dataclass(frozen=True, slots=True)
class Outcome:
    """What came of one seed."""

    life: Life
    defect: str = ""
    shortest: Life | None = None
    """the shortest life that shows the defect"""


def run_seed(seed: int) -> Outcome:
    """Draw a life, live it without faults and with some, and shorten it if it shows a defect."""
    random = Random(seed)  # noqa: S311 - reproducible, no secret
    start = Life(random.choice((1, 1, 3)), random.choice((1, 2)), random.choice(_VERSIONS[:5]))
    left = random.randint(2, _MOST_DECISIONS)

    async def choose(now: Situation) -> Decision | None:
        nonlocal left
        left -= 1
        return Decision(tuple(await _next(random, now)) if left else ("settle",)) if left >= 0 else None

    quiet = live(start, choose)
    life = _with_faults(random, quiet)
    defect = quiet.defect or compare(quiet, life)
    return Outcome(life, defect, shorten(life, defect) if defect else None)


async def _next(random: Random, now: Situation) -> Sequence[str]:
    """Draw a decision that makes sense now."""
    if now.plan is not None:
        verb = random.choice(("apply", "abort", "abort", "abort", "take-over", "reboot", "join"))
    else:
        verb = random.choice(("upgrade",) * 4 + ("rollback",) * 3 + ("edit", "reboot", "join", "remove"))
    workers = [node.name for node in now.model.nodes.values() if not node.control_plane]
    match verb:
        case "edit":
            what = [random.choice(sorted(EDITS))]
        case "reboot":
            what = [random.choice(sorted(now.model.nodes))]
        case "remove" if len(workers) > 2:  # the workloads need two
            what = [random.choice(workers)]
        case "rollback":
            what = random.choice(([], ["yes"]))
        case "upgrade":
            images = (node.static_pods["kube-apiserver"].image for node in now.model.control_planes)
            newest = max(filter(None, map(image_version, images)))
            to = [version for version in _VERSIONS if Version.parse(version) >= newest]
            what = [random.choice(to), *random.choice(([], [], ["two-step"], ["by-kubeadm"]))]
        case "remove":
            verb, what = "join", []
        case _:
            what = []
    return await _maybe_until(random, now, [verb, *what])


async def _maybe_until(random: Random, now: Situation, words: list[str]) -> Sequence[str]:
    """Let every second plan stop after one of its steps."""
    make = {"upgrade": plan_of_upgrade, "rollback": plan_of_rollback}.get(words[0])
    if make is None or random.random() < 0.5:
        return words
    try:
        steps = [*steps_of(await make(now, *words[1:]))]
    except UpgradeError:
        return words
    # those of few nodes are as likely as those of many
    name = random.choice(sorted({step.step for step in steps})) if steps else ""
    return [*words, f"until={random.choice([step for step in steps if step.step == name])}"] if steps else words


def steps_of(plan: Plan) -> Iterator[StepId]:
    """The steps that change something."""
    for stage_target in stage_targets(plan):
        yield from (stage_target.id_of(planned) for planned in stage_target.stage.steps if not planned.step.WAITS)


def _with_faults(random: Random, quiet: Lived) -> Life:
    """Add up to two faults to each decision that takes long enough for them."""
    names = [f"cp{number + 1}" for number in range(quiet.life.control_planes)] + ["w1"]
    told = list(quiet.life.decisions)
    for index, moment in enumerate(quiet.moments):
        number = random.choice((0, 1, 1, 2)) if moment.points > _FEW else 0
        faults = tuple(_fault(random, moment.points, names) for _ in range(number))
        told[index] = replace(told[index], faults=faults)
    return replace(quiet.life, decisions=tuple(told))


def _fault(random: Random, points: int, names: Sequence[str]) -> str:
    nth, node, seconds = random.randint(1, points), random.choice(names), random.choice((1, 10, 60, _LONGEST_FAULT))
    return random.choice(
        (
            f"client-kill,nth={nth // 2 + 1}",
            f"client-kill,moment=after,nth={nth // 2 + 1}",
            f"client-freeze,nth={nth // 2 + 1},seconds={seconds}",
            f"api-unreachable,nth={nth // 4 + 1},seconds={seconds}",
            f"ssh-cut,node={node},nth={nth // 20 + 1},seconds={seconds}",
            f"node-reboot,node={node},nth={nth // 20 + 1}",
            f"kubeadm-killed,nth={nth // 20 + 1}",
            f"action-fails,moment=after,nth={nth // 20 + 1}",
        )
    )


def shorten(life: Life, defect: str) -> Life:
    """The shortest life that shows the same defect: one that begins with the same words."""
    kind = defect.split(": ")[:2]
    shorter = next((one for one in _shorter(life) if defect_of(one).split(": ")[:2] == kind), None)
    return shorten(shorter, defect) if shorter is not None else life


def _shorter(life: Life) -> Iterator[Life]:
    """The same life without one of its parts."""
    for index, decision in enumerate(life.decisions):
        others = life.decisions[:index], life.decisions[index + 1 :]
        yield replace(life, decisions=(*others[0], *others[1]))
        for number in range(len(decision.faults)):
            faults = decision.faults[:number] + decision.faults[number + 1 :]
            yield replace(life, decisions=(*others[0], replace(decision, faults=faults), *others[1]))
        for number in range(2, len(decision.words)):
            words = decision.words[:number] + decision.words[number + 1 :]
            yield replace(life, decisions=(*others[0], replace(decision, words=words), *others[1]))
    if life.control_planes > 1:
        yield replace(life, control_planes=1)
    if life.workers > 1:
        yield replace(life, workers=1)


def main(words: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.resilience.lives")
    parser.add_argument("--seeds", type=int, default=10_000)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--only", default="", metavar="LIFE", help="live this life, as an error message tells it")
    args = parser.parse_args(words)
    began = time.monotonic()
    if args.only:
        life = Life.parse(args.only)
        outcomes = [_report(Outcome(life, defect_of(life), life))]
    else:
        with ProcessPoolExecutor(os.cpu_count()) as pool:
            seeds = range(args.first, args.first + args.seeds)
            outcomes = [_report(outcome) for outcome in pool.map(run_seed, seeds, chunksize=4)]
    decisions = [decision for outcome in outcomes for decision in outcome.life.decisions]
    print_figure("lives-wrong", sum(bool(outcome.defect) for outcome in outcomes), "lives", "== 0")
    print_figure("lives-lived", len(outcomes), "lives", ">= 1")
    print_figure("lives-decisions", len(decisions), "decisions", ">= 1")
    print_figure("lives-faults", sum(len(decision.faults) for decision in decisions), "faults", ">= 0")
    print_figure("lives-seconds", time.monotonic() - began, "s", "")
    return 1 if any(outcome.defect for outcome in outcomes) else 0


def _report(outcome: Outcome) -> Outcome:
    """Print a defect at once, as ten thousand lives take a while."""
    if outcome.defect:
        print_error(f"{outcome.defect}\n  {outcome.shortest}")
    return outcome


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
