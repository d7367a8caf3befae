"""The stages and the waiver of a plan with `--no-drain`, and what its review and the invariants make of them."""

from dataclasses import replace
from datetime import date

import pytest

from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.invariants import check
from kubectl_upgrade.planfile.plan import Waiver
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.summary.overview import overview
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import LabelPool, PoolLimits, PoolOptions, Selection
from kubectl_upgrade.review.plan_warnings import warnings_of
from kubectl_upgrade.rules import may_skip_drain
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps.components.kubelet import ReplaceKubelet
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.forecast import ForecastDrains
from kubectl_upgrade.steps.try_pod import TryPod
from tests.support import golden
from tests.support.label_pools import labelled
from tests.support.machine_deployments import cluster, pool
from tests.support.no_drain import NO_DRAIN, UNTIL, nodes_with, waiving
from tests.support.operator import Operator
from tests.support.renewal import with_kubelet_setting
from tests.support.stages import without_stages

FROM, PATCH, NEXT, TWO_HOPS = "v1.35.3", "v1.35.4", "v1.36.3", "v1.37.3"
ONLY_DATABASES = replace(
    NO_DRAIN, drain=True, label_pools=(LabelPool(name="db", selector="tier=db", limits=PoolLimits(drain=False)),)
)


def warnings(plan):
    text = write(plan).encode()
    return warnings_of(load_checked(text, "plan"), text, date(2026, 1, 1))


def results(plan, name):
    return [entry.result for entry in plan.preflight if entry.check == name]


@pytest.mark.parametrize(
    ("start", "to", "choices"),
    [
        pytest.param(FROM, NEXT, {}, id="one restart"),
        pytest.param(FROM, NEXT, {"one_restart": False}, id="by kubeadm"),
        pytest.param(NEXT, TWO_HOPS, {"two_step": True}, id="two steps"),
        pytest.param(FROM, NEXT, {"pool_options": PoolOptions(canary=1, drain_limit_seconds=60)}, id="canary"),
        pytest.param(FROM, NEXT, {"surge": True}, id="surge"),
    ],
)
async def test_every_node_gets_a_test_pod_instead_of_a_drain(start, to, choices):
    plan = await Operator(sample(3, 2, start)).plan(to, replace(NO_DRAIN, **choices))
    assert not plan.steps_of(DrainNode, ForecastDrains)
    assert sorted(nodes_with(plan, TryPod)) == ["cp1", "cp2", "cp3", "w1", "w2"]
    assert [(waiver.control_planes, waiver.pools) for waiver in plan.waivers] == [(True, ("workers",))]
    assert [warning.name for warning in warnings(plan)] == ["waiver/drain"]


async def test_the_plan_says_that_kubernetes_does_not_support_it():
    plan = await Operator(sample(1, 1, FROM)).plan(NEXT, NO_DRAIN)
    golden.check([overview(plan)["Not drained"], *map(str, warnings(plan))], "cp1, w1", "not support")


async def test_a_patch_upgrade_needs_no_waiver():
    operator = Operator(sample(1, 2, FROM))
    assert await operator.plan(PATCH, NO_DRAIN) == await operator.plan(PATCH, replace(NO_DRAIN, drain=True, waivers=()))


async def test_the_waiver_of_a_pool_covers_no_other_node():
    plan = await Operator(labelled("db", "web", version=FROM)).plan(NEXT, ONLY_DATABASES)
    assert nodes_with(plan, DrainNode) == ["cp1", "w2"]
    assert nodes_with(plan, TryPod) == ["w1", "w2"]
    assert [warning.name for warning in warnings(plan)] == ["waiver/drain"]

    everywhere = await Operator(labelled("db", "web", version=FROM)).plan(NEXT, replace(ONLY_DATABASES, drain=False))
    problems = check(replace(everywhere, waivers=plan.waivers))
    stages = {everywhere.hops[0].stages[problem.where[3]].stage for problem in problems}
    assert stages == {"first-control-plane", "workers"}


async def test_a_pool_can_keep_its_drains():
    options = replace(NO_DRAIN, label_pools=(LabelPool(name="web", selector="tier=web"),))
    plan = await Operator(labelled("db", "web", version=FROM)).plan(NEXT, options)
    assert nodes_with(plan, DrainNode) == ["w2"]
    assert plan.undrained == {"cp1", "w1"}


async def test_only_drained_workers_skip_a_minor():
    plan = await Operator(labelled("db", "web", version=FROM)).plan(TWO_HOPS, ONLY_DATABASES)
    assert nodes_with(plan, ReplaceKubelet) == ["w1", "w1", "w2"]
    assert [warning.name for warning in warnings(plan)] == ["waiver/drain"]

    skipping = replace(plan, hops=(without_stages(plan.hops[0], "db"), plan.hops[1]))
    assert all("v1.35 to v1.37" in problem.message for problem in check(skipping))
    assert check(skipping)


async def test_only_a_waiver_that_covers_all_has_no_limits():
    plan = await Operator(sample(1, 1, FROM)).plan(TWO_HOPS, NO_DRAIN)
    stored = Waiver(check="drain", reason="written by hand", until=UNTIL, covers="all")
    edited = replace(plan, waivers=(stored,), hops=(without_stages(plan.hops[0], "workers"), plan.hops[1]))
    assert not check(edited)
    assert check(replace(edited, waivers=(replace(stored, covers=()),)))


async def test_other_waivers_cannot_name_nodes():
    plan = await Operator(sample(1, 1, FROM)).plan(NEXT)
    (problem,) = check(replace(plan, waivers=(Waiver(check="swap", reason="x", until=UNTIL, pools=("workers",)),)))
    assert problem.where[:2] == ("waivers", 0)


@pytest.mark.parametrize(
    ("kubelet", "to", "is_allowed"),
    [
        ("v1.30.9", "v1.31.9", False),
        ("v1.32.9", "v1.33.9", False),
        ("v1.32.8", "v1.32.9", True),
        ("v1.33.9", "v1.34.4", True),
        ("v1.34.4", "v1.36.3", False),
        ("v1.36.3", "v1.35.4", False),
        ("v1.38.0", "v1.99.0", False),
    ],
)
def test_which_changes_are_allowed(kubelet, to, is_allowed):
    assert may_skip_drain(Version.parse(kubelet), Version.parse(to)) is is_allowed


async def test_an_untested_hop_cannot_be_waived_or_applied():
    operator = Operator(sample(1, 1, "v1.32.9"))
    plan = await operator.plan("v1.33.9", waiving("undrained-hops"))
    assert results(plan, "undrained-hops") == ["blocker"]
    assert not plan.hops
    with pytest.raises(PreflightError, match="undrained-hops"):
        await operator.apply(plan)


@pytest.mark.slow
async def test_a_kubelet_that_is_two_minors_behind_blocks():
    operator = Operator(sample(1, 2, FROM))
    await operator.apply(await operator.plan(NEXT, replace(NO_DRAIN, selection=Selection(exclude=("w2",)))))
    plan = await operator.plan(TWO_HOPS, NO_DRAIN)
    assert [entry.node for entry in plan.preflight if entry.check == "undrained-hops"] == ["w2"]
    assert (await operator.plan(NEXT, NO_DRAIN)).undrained == {"w2"}


async def test_settings_that_shrink_a_node_block_instead_of_draining_it():
    operator = Operator(with_kubelet_setting("kubeReserved: {memory: 2Gi}", FROM))
    for to in (PATCH, NEXT):
        assert results(await operator.plan(to, NO_DRAIN), "node-capacity") == ["blocker"]
        plan = await operator.plan(to, waiving("node-capacity"))
        assert results(plan, "node-capacity") == ["waived"]
        assert not plan.steps_of(DrainNode)


async def test_the_waiver_does_not_cover_machines():
    model = cluster(pool(version=Version.parse(FROM)), workers=1, version=FROM)
    plan = await Operator(model).plan(NEXT, NO_DRAIN)
    assert plan.machine_deployments
    assert plan.undrained == {node.name for node in (*plan.control_planes, *plan.pools[0].nodes)}
