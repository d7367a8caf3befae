"""Upgrade busy simulated clusters, and judge each run by what really happened.

A seed combines a mess that the cluster has before the run with what others do meanwhile. For odd seeds, the run also
causes harm. With --add-ons, every node is rebooted, and a harmless run must neither kill a runner's job nor take a
Rollout down.
"""

from __future__ import annotations

import argparse
import gc
import os
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from functools import partial

from bench.figures import print_error, print_figure
from kubectl_upgrade.simulation import loop
from tests.resilience.busy import judge
from tests.resilience.busy.cluster import Setup
from tests.resilience.busy.one_run import one_run

_FAULTS = ("false-success", "false-claim", "unnamed-excuse", "unexplained-stop", "spread", "lost-work", "needless-stop")


def run_seed(seed, setup):
    outcome = loop.run(one_run(seed, setup))
    if outcome.faults:
        output = " ".join(outcome.output.split())[:400]
        story = " ".join(outcome.story)
        print_error(f"seed {seed}: {', '.join(outcome.faults)} [{story}]: exit {outcome.exit_code}: {output}")
    return outcome


def report(outcomes):
    """Print the figures, and return whether they meet their goals."""
    harmless = sum(one.truth.harmless for one in outcomes)
    counts = Counter(fault for one in outcomes for fault in one.faults)
    allowed = dict.fromkeys(_FAULTS, 0) | {"needless-stop": harmless // 100}
    harmed = [one for one in outcomes if one.truth.damage]
    print_figure("busy-harmless", harmless, "seeds", "")
    print_figure("busy-harmed", len(harmed), "seeds", "")
    print_figure("busy-harmed-and-stopped", sum(one.exit_code == judge.FAILED for one in harmed), "seeds", "")
    for fault, most in allowed.items():
        print_figure(f"busy-wrong-{fault}", counts[fault], "seeds", f"<= {most}")
    return all(counts[fault] <= most for fault, most in allowed.items())


def main(words):
    parser = argparse.ArgumentParser(prog="python -m tests.resilience.busy", description=__doc__)
    parser.add_argument("--seeds", type=int, default=200)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--only", choices=("healthy", "harmed"), help="only the even or the odd seeds")
    parser.add_argument("--workers", type=int, default=6, help="at least 6")
    parser.add_argument("--add-ons", action="store_true", help="install the add-ons, and reboot every node")
    args = parser.parse_args(words)
    seeds = range(args.first, args.first + args.seeds)
    chosen = [seed for seed in seeds if args.only in {None, "harmed" if seed % 2 else "healthy"}]
    # the workers need not search the imported modules for garbage
    with ProcessPoolExecutor(os.cpu_count(), initializer=gc.freeze) as pool:
        return 0 if report(list(pool.map(partial(run_seed, setup=Setup(args.workers, args.add_ons)), chosen))) else 1
