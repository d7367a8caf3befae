"""Upgrade, reboot or roll back busy simulated clusters, and judge each run by what really happened.

A seed combines a mess that the cluster has before the run with what others do meanwhile. For odd seeds, the run also
causes harm. With --add-ons, every node is rebooted, and a harmless run must neither kill a runner's job nor take a
Rollout down.

The judge also decides whether a run must exit with 9, and fails one that loses local data which its plan and its report
do not name. It does not require a stop for a slow crash loop, a drain that breaks a dependency, or failing Jobs.
"""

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
from tests.resilience.busy.one_run import harm_of, one_run

_FAULTS = (
    "false-success",
    "false-claim",
    "hidden-outage",
    "false-outage",
    "inexact-result",
    "unnamed-harm",
    "unexplained-stop",
    "spread",
    "lost-work",
    "unnamed-data-loss",
    "needless-stop",
)


def run_seed(seed, setup):
    outcome = loop.run(one_run(seed, setup))
    if outcome.faults:
        output = " ".join(outcome.output.split())[:400]
        story = " ".join(outcome.story)
        print_error(f"seed {seed}: {', '.join(outcome.faults)} [{story}]: exit {outcome.exit_code}: {output}")
        if "inexact-result" in outcome.faults and outcome.comparison:
            omitted, invented = judge.mistakes(outcome.truth, outcome.comparison)
            print_error(f"  the result omits {omitted}, and wrongly names {invented}")
    elif outcome.truth.nothing_is_broken and "Worse than before" in outcome.output:
        print_error(f"seed {seed}: false alarm: {outcome.comparison['worse']}")
    return outcome


def _print_share(name, answers, goal=""):
    if answers:
        print_figure(name, 100 * sum(answers) / len(answers), f"% of {len(answers)} seeds", goal)


def report(outcomes):
    """Print the figures, and return whether they meet their goals."""
    harmless = [one for one in outcomes if one.truth.harmless]
    finished = [one for one in outcomes if one.exit_code in judge.FINISHED]
    harmed = [one for one in outcomes if one.truth.damage]
    exact = [bool(one.comparison) and not any(judge.mistakes(one.truth, one.comparison)) for one in finished]
    _print_share("busy-exact-results", exact, "= 100")
    alarms = ["Worse than before" in one.output for one in finished if one.truth.nothing_is_broken]
    _print_share("busy-false-alarms", alarms, "<= 1")
    print_figure("busy-worse-workloads", sum(len(one.truth.worse.certain) for one in finished), "workloads", "")
    print_figure("busy-borderline-workloads", sum(len(one.truth.worse.borderline) for one in finished), "workloads", "")
    _print_share("busy-harmless-without-a-person", ["needless-stop" not in one.faults for one in harmless], ">= 99")
    _print_share("busy-stopped", [one.exit_code == judge.FAILED for one in harmed])
    for kind in sorted({one.harm for one in harmed}):
        stops = [one.exit_code == judge.FAILED for one in harmed if one.harm == kind]
        _print_share(f"busy-stopped-{kind.replace('_', '-')}", stops)
    lost_state = sum(lost.is_state for one in outcomes for lost in one.lost)
    print_figure("busy-lost-state", lost_state, "workloads", "")
    print_figure("busy-missed-state", sum(len(one.missed_state) for one in outcomes), "workloads", "")
    counts = Counter(fault for one in outcomes for fault in one.faults)
    allowed = dict.fromkeys(_FAULTS, 0) | {"needless-stop": len(harmless) // 100}
    for fault, most in allowed.items():
        print_figure(f"busy-wrong-{fault}", counts[fault], "seeds", f"<= {most}")
    return sum(alarms) <= len(alarms) // 100 and all(counts[fault] <= most for fault, most in allowed.items())


def main(words):
    parser = argparse.ArgumentParser(prog="python -m tests.resilience.busy", description=__doc__)
    parser.add_argument("--seeds", type=int, default=200)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--only", choices=("healthy", "harmed"), help="only the even or the odd seeds")
    parser.add_argument("--harms", nargs="+", metavar="FUNCTION", help="only the seeds with these kinds of harm")
    parser.add_argument("--workers", type=int, default=6, help="at least 6")
    parser.add_argument("--add-ons", action="store_true", help="install the add-ons, and reboot every node")
    parser.add_argument("--pinned", action="store_true", help="add workloads that cannot leave their node")
    args = parser.parse_args(words)
    setup = Setup(args.workers, args.add_ons, args.pinned, data=True)
    seeds = range(args.first, args.first + args.seeds)
    chosen = [seed for seed in seeds if args.only in {None, "harmed" if seed % 2 else "healthy"}]
    if args.harms:
        chosen = [seed for seed in chosen if seed % 2 and harm_of(seed).__name__ in args.harms]
    # the workers need not search the imported modules for garbage
    with ProcessPoolExecutor(os.cpu_count(), initializer=gc.freeze) as pool:
        return 0 if report(list(pool.map(partial(run_seed, setup=setup), chosen))) else 1
