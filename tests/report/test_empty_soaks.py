"""The review warns about a soak that is likely to test no application."""

from dataclasses import replace

import pytest

from kubectl_upgrade.planner.options import PoolOptions
from kubectl_upgrade.planner.passes.hooks import with_hooks
from kubectl_upgrade.review.plan_warnings.empty_soaks import empty_soaks
from kubectl_upgrade.simulation.sample import sample
from tests.cli.program import run_program
from tests.support import golden
from tests.support.apps import fail
from tests.support.drains import options
from tests.support.operator import Operator
from tests.support.simulated_program import connected_to


async def planned(canary, model=None, *, to="v1.35.4", soak_seconds=600):
    chosen = PoolOptions(canary=canary, soak_seconds=soak_seconds, pause=True)
    return await Operator(model or sample(1, 3)).plan(to, options(chosen))


def test_the_author_and_the_reviewer_are_advised_to_use_a_second_canary(monkeypatch, tmp_path):
    file = str(tmp_path / "p.yaml")
    with connected_to(sample(1, 3, "v1.36.3"), monkeypatch):
        done = run_program("plan", "--canary", "1", "--soak", "10m", "-o", file)
    assert done.returncode == 0
    golden.check_lines(done.stderr, "soak", "w1", "--canary 2")
    assert "test no application" in run_program("show", file, "-o", "markdown").stdout
    assert run_program("validate", "--strict", file).returncode == 3
    assert run_program("validate", "--strict", "--allow", "empty-soak/workers", file).returncode == 0


async def test_two_canaries_need_a_ready_application_pod():
    model = sample(1, 3)
    assert not list(empty_soaks(await planned(2, model)))
    for pod in (*model.store.pods_on("w1"), *model.store.pods_on("w2")):
        if pod["metadata"]["namespace"] != "kube-system":
            fail(model, pod)
    (warning,) = empty_soaks(await planned(2, model))
    golden.check_lines(str(warning), "w1", "w2", "guides/hooks")


async def test_a_pool_of_two_needs_a_hook():
    plan = await planned(2, sample(1, 2))
    (warning,) = empty_soaks(plan)
    golden.check_lines(str(warning), "w1", "guides/hooks")
    (warning,) = empty_soaks(replace(plan, hops=with_hooks(plan.hops, {"after-uncordon": "sha256:" + "0" * 64})))
    golden.check_lines(str(warning), "after-uncordon")


@pytest.mark.parametrize("choices", [{"to": "v1.34.5"}, {"soak_seconds": None}], ids=["no drain", "no soak"])
async def test_one_canary_can_be_enough(choices):
    assert not list(empty_soaks(await planned(1, **choices)))


async def test_a_plan_of_an_earlier_release_gets_no_new_warning():
    assert not list(empty_soaks(replace(await planned(1), applications=None)))
