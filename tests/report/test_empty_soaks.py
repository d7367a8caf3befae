"""`plan` says when a soak is likely to test no application."""

from __future__ import annotations

from dataclasses import replace

import pytest

from kubectl_upgrade.model.nodes import MovingPod
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planner.hooks import with_hooks
from kubectl_upgrade.planner.options import PoolOptions
from kubectl_upgrade.report.empty_soaks import empty_soaks
from kubectl_upgrade.simulation.sample import sample
from tests.cli.program import run_program
from tests.support import golden
from tests.support.drains import options
from tests.support.operator import Operator
from tests.support.simulated_program import connected_to


def pod(node, namespace="shop", *, ready=True):
    return MovingPod(namespace=namespace, name="web", node=node, managed=True, empty_dir=False, ready=ready)


async def planned(canary, *, workers=3, to="v1.35.4", soak_seconds=600):
    chosen = PoolOptions(canary=canary, soak_seconds=soak_seconds, pause=True)
    return await Operator(sample(1, workers)).plan(to, options(chosen))


def test_plan_advises_a_second_canary(monkeypatch):
    with connected_to(sample(1, 3, "v1.36.3"), monkeypatch):
        done = run_program("plan", "--canary", "1", "--soak", "10m")
    assert done.returncode == 0
    golden.check_lines(done.stderr, "soak", "w1", "--canary 2")


async def test_two_canaries_need_a_ready_application_pod():
    plan = await planned(2)
    assert empty_soaks(plan, (pod("w2"),)) == empty_soaks(plan, Unknown("forbidden")) == []
    (line,) = empty_soaks(plan, (pod("w1", "kube-system"), pod("w2", ready=False), pod("w3")))
    golden.check_lines(line, "w1", "w2", "hooks.md")


async def test_a_pool_of_two_needs_a_hook():
    plan = await planned(2, workers=2)
    (line,) = empty_soaks(plan, (pod("w1"), pod("w2")))
    golden.check_lines(line, "w1", "hooks.md")
    (line,) = empty_soaks(replace(plan, hops=with_hooks(plan.hops, {"after-uncordon": "sha256:" + "0" * 64})), ())
    golden.check_lines(line, "after-uncordon")


@pytest.mark.parametrize("choices", [{"to": "v1.34.5"}, {"soak_seconds": None}], ids=["no drain", "no soak"])
async def test_one_canary_can_be_enough(choices):
    assert empty_soaks(await planned(1, **choices), (pod("w1"),)) == []
