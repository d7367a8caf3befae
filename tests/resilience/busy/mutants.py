"""Weakens one excuse of the health gate at a time, in memory, and looks for a seed or a test that notices.

Only the seeds whose harm could abuse that excuse are tried, and only until one of them notices.
"""

# ruff: noqa: SLF001 - private functions are weakened, too

import argparse
import inspect
import sys
import textwrap
from collections.abc import Callable
from contextlib import contextmanager, redirect_stdout
from io import StringIO
from itertools import count, islice
from typing import NamedTuple

import pytest

from bench.figures import print_error, print_figure
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.workloads.excuses import departures
from kubectl_upgrade.workloads.excuses.rollouts import replicas_outside, untried_revisions
from kubectl_upgrade.workloads.excuses.scope import Scope
from kubectl_upgrade.workloads.health import Health
from kubectl_upgrade.workloads.regressions import compare
from tests.resilience.busy import harms, hidden_harms
from tests.resilience.busy.cluster import Setup
from tests.resilience.busy.one_run import harm_of, one_run

_NOTICED_BY_SEEDS = 16


class Mutant(NamedTuple):
    name: str
    function: Callable
    old: str
    new: str
    harm: Callable | None = None
    """the harm that could abuse the weakened excuse"""
    test: str = ""
    """the ID of a test, for when no seed notices"""


MUTANTS = (
    Mutant(
        "add-ons-may-be-unrelated", Scope.covers, "workload in ADD_ONS or ", "", hidden_harms.kube_proxy_crashes_late
    ),
    Mutant(
        "apiservices-may-be-unrelated",
        Scope.covers,
        " or workload.kind == API_SERVICE",
        "",
        hidden_harms.api_service_fails_late,
    ),
    Mutant(
        "failing-is-forgotten",
        Scope.covers,
        "workload in self.baseline.failing or ",
        "",
        hidden_harms.broken_pod_is_deleted,
    ),
    Mutant(
        "no-settling-time",
        Scope.covers,
        "began < self.baseline.settled_at",
        "False",
        hidden_harms.broken_pod_is_deleted,
    ),
    Mutant(
        "changed-nodes-are-unrelated",
        Scope.covers,
        " or node in self.touched",
        "",
        hidden_harms.canary_breaks_daemon_set_late,
    ),
    Mutant(
        "nothing-is-transient",
        Scope.may_be_transient,
        "return not",
        "return False and not",
        hidden_harms.flapping_pod_is_evicted_for_good,
    ),
    Mutant(
        "finished-rollout-excuses",
        untried_revisions,
        " or (owner and owner.rolled_out)",
        "",
        hidden_harms.api_breaks_finished_release,
    ),
    Mutant(
        "own-surge-excuses",
        untried_revisions,
        "workload.name in scope.surged or ",
        "",
        test="tests/model/test_regressions.py::test_a_rollout_that_the_run_has_started_itself_is_no_excuse",
    ),
    Mutant(
        "restart-shifts-blame",
        untried_revisions,
        "new &= scope.baseline.failing.get(workload, new)",
        "pass",
        harms.api_breaks_app,
    ),
    Mutant(
        "ready-template-excuses",
        untried_revisions,
        "if pod.ready}",
        "if False}",
        hidden_harms.api_breaks_part_of_release,
    ),
    Mutant(
        "rollout-excuses-old-pods",
        replicas_outside,
        "owner = health",
        "return 0\n    owner = health",
        harms.api_breaks_app,
    ),
    Mutant(
        "never-widespread",
        compare.is_widespread,
        "return in_namespaces or",
        "return False and",
        hidden_harms.api_breaks_many_apps_late,
    ),
    Mutant(
        "missing-daemon-pod-is-fine",
        compare._should_be_there,
        "return workload in",
        "return False and workload in",
        hidden_harms.kubelet_rejects_daemon_pod,
    ),
    Mutant(
        "moved-pods-are-unrelated",
        compare.lost_replicas,
        "served.is_replacement(pod)",
        "False",
        hidden_harms.moved_pod_fails_on_untouched_worker,
    ),
    Mutant(
        "any-announcement-excuses",
        departures.judge_departure,
        " and announced <= failed",
        "",
        hidden_harms.broken_workers_look_scaled_down,
    ),
    Mutant(
        "one-time-excuse-repeats",
        departures._excuse_once,
        "excuse.evidence in _ONCE",
        "False",
        hidden_harms.broken_workers_look_scaled_down,
    ),
    Mutant(
        "lost-in-its-turn-is-fine", departures._suspicion, "gone.disrupted_at < removed", "False", harms.reboot_fails
    ),
    Mutant(
        "long-not-ready-is-fine",
        departures._suspicion,
        "removed - failed < _BROKEN_SECONDS",
        "True",
        harms.api_cuts_off_worker,
    ),
    Mutant(
        "partial-journal-is-trusted",
        departures._suspicion,
        "if gone.journal_is_partial",
        "if False",
        hidden_harms.worker_is_lost_before_takeover,
    ),
    Mutant(
        "fewer-pods-is-scale-down",
        Health.replicas_wanted,
        "owner.replicas if owner else ",
        "",
        harms.drain_meets_admission,
    ),
)


@contextmanager
def weakened(mutant):
    """Exchange the function's code, so that every module that has imported it runs the mutant."""
    function, made = mutant.function, {}
    source, original = textwrap.dedent(inspect.getsource(function)), function.__code__
    if source.count(mutant.old) != 1:
        raise ValueError(f"{mutant.name}: {function.__qualname__} must contain `{mutant.old}` exactly once")
    exec(source.replace(mutant.old, mutant.new), function.__globals__, made)  # noqa: S102 - our own source
    function.__code__ = made[function.__name__].__code__
    try:
        yield
    finally:
        function.__code__ = original


def _faults(seed):
    return loop.run(one_run(seed, Setup(workers=6, add_ons=False))).faults


def noticing_seed(mutant, most):
    """The first seed that has a fault only with the mutant, and that fault. Empty if there is none."""
    seeds = (seed for seed in count() if harm_of(seed) is mutant.harm)
    for seed in islice(seeds, most if mutant.harm else 0):
        with weakened(mutant):
            faults = _faults(seed)
        if faults and not _faults(seed):
            return f"seed {seed}: {', '.join(faults)}"
    return ""


def noticing_test(mutant):
    """The mutant's test, if it fails only with the mutant."""
    if not mutant.test:
        return ""
    words = [mutant.test]
    with redirect_stdout(StringIO()):
        with weakened(mutant):
            fails = pytest.main(words) == pytest.ExitCode.TESTS_FAILED
        return mutant.test if fails and pytest.main(words) == pytest.ExitCode.OK else ""


def main(words):
    parser = argparse.ArgumentParser(prog="python -m tests.resilience.busy.mutants", description=__doc__)
    parser.add_argument("--only", nargs="+", choices=[one.name for one in MUTANTS], metavar="NAME")
    parser.add_argument("--seeds", type=int, default=40, help="how many to try for each mutant, at most")
    args = parser.parse_args(words)
    chosen = [one for one in MUTANTS if not args.only or one.name in args.only]
    by_seeds = unnoticed = 0
    for mutant in chosen:
        seed = noticing_seed(mutant, args.seeds)
        witness = seed or noticing_test(mutant)
        by_seeds += bool(seed)
        unnoticed += not witness
        print_error(f"{mutant.name}: {witness or 'NOT NOTICED'}")
    goal = 0 if args.only else _NOTICED_BY_SEEDS
    print_figure("busy-mutants-noticed-by-seeds", by_seeds, f"of {len(chosen)} mutants", f">= {goal}")
    print_figure("busy-mutants-unnoticed", unnoticed, "mutants", "= 0")
    return 0 if by_seeds >= goal and not unnoticed else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
