"""Lives in which somebody stops an upgrade or its rollback after each of their steps, and then goes on or back.

`python -m tests.resilience.stops [--cluster NODES VERSION] [--to VERSION] [--how two-step]`
"""

import argparse
import os
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor

from bench.figures import print_error, print_figure
from tests.resilience.decisions import Situation, plan_of_rollback, plan_of_upgrade
from tests.resilience.life import Decision, Life, defect_of, live
from tests.resilience.lives import steps_of

_AFTERWARDS = ("settle", "abort; rollback yes")


def stopped_lives(made: str, upgrade: str) -> Iterator[str]:
    """Every life of this cluster that stops once. `made`: `3+1 v1.36.3`."""
    for before, decision in ((made, upgrade), (f"{made}; {upgrade}", "rollback yes")):
        for step in _stops(before, decision):
            yield from (f"{before}; {decision} until={step}; {then}" for then in _AFTERWARDS)


def _stops(before: str, decision: str) -> list[str]:
    """The steps of the decision's plan; of the nodes of a stage, those of the last one."""
    found: dict[tuple[str, ...], str] = {}
    verb, *words = decision.split()
    make = {"upgrade": plan_of_upgrade, "rollback": plan_of_rollback}[verb]

    async def look(now: Situation) -> Decision | None:
        found.update({(step.hop, step.stage, step.step): str(step) for step in steps_of(await make(now, *words))})
        return None

    live(Life.parse(before), look)
    return [*found.values()]


def _defect(life: str) -> str:
    return defect_of(Life.parse(life))


def main(words: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.resilience.stops")
    parser.add_argument("--cluster", nargs=2, default=("1+1", "v1.34.4"), metavar=("NODES", "VERSION"))
    parser.add_argument("--to", default="v1.37.1", metavar="VERSION")
    parser.add_argument("--how", default="", help="two-step or by-kubeadm")
    args = parser.parse_args(words)
    lives = [*stopped_lives(" ".join(args.cluster), f"upgrade {args.to} {args.how}".strip())]
    wrong = 0
    with ProcessPoolExecutor(os.cpu_count()) as pool:
        for life, defect in zip(lives, pool.map(_defect, lives, chunksize=2), strict=True):
            if defect:
                wrong += 1
                print_error(f"{defect}\n  {life}")
    print_figure("stops-wrong", wrong, "lives", "== 0")
    print_figure("stops-lived", len(lives), "lives", ">= 1")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
