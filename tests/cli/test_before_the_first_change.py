"""What `apply` does if it has not changed a node yet, or has none to change."""

import asyncio
from datetime import timedelta

import pytest

from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import BUDGETS
from tests.cli.operator_shell import copied, plan, run, simulated_cluster, upgraded
from tests.support import golden, harm
from tests.support.operator import leftovers

pytestmark = pytest.mark.slow

APPLY = ("apply", "p.yaml", "--yes")
# the simulated clock starts on a Thursday
WINDOW = ("--window", "Sat 00:00-06:00 UTC")


@pytest.fixture
def model(tmp_path, monkeypatch):
    with simulated_cluster(tmp_path, monkeypatch) as cluster:
        yield cluster


@pytest.mark.parametrize("resumed", [False, True])
def test_a_closed_window_leaves_no_lock(model, resumed):
    plan(*WINDOW)
    if resumed:
        run(*APPLY, "--pause-after", "prepare", code=8)
        assert run("prepare", "p.yaml", code=4).count("no-upgrade-in-process") == 1
    early = run(*APPLY, code=8)
    golden.check(early.splitlines()[-4:], "2026-01-03")
    assert asyncio.run(leftovers(model)) == []
    assert resumed or not model.landed, "a run would consume what `prepare` has left on the nodes"
    run("backups", "save")
    model.epoch += timedelta(days=2)
    run(*copied(early))
    assert upgraded(model) == {"cp1", "w1", "w2"}


def test_a_lock_that_cannot_be_released_is_named(model):
    plan(*WINDOW)
    run(*APPLY, "--pause-after", "prepare", code=8)
    model.faults.add(Fault(kind="ssh-cut", call="nodes.release", node="cp1", seconds=9999))
    early = run(*APPLY, code=8)
    model.nodes["cp1"].cut_until = 0
    run(*copied(early, "abort"))
    assert asyncio.run(leftovers(model)) == []


def test_a_plan_for_one_worker_obeys_blockers_until_its_first_change_and_runs_once(model):
    plan("--exclude", "w1", "--exclude", "w2")
    run(*APPLY)
    plan("--select", "w1")
    run(*APPLY, "--pause-after", "add-ons", code=8)
    budget = model.store.add(BUDGETS, objects.budget("web", "shop", labels={"k8s-app": "web"}, max_unavailable=0))
    assert "disruption-budgets" in run(*APPLY, code=4)
    harm.delete(model, BUDGETS, budget)
    run(*APPLY)
    actions = len(model.trace)
    golden.check(run(*APPLY), "already")
    assert (len(model.trace), upgraded(model)) == (actions, {"cp1", "w1"})
