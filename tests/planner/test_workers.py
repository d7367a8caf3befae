"""Which workers a plan contains, in which order, and in which stages."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.cluster.nodes import ZONE_LABEL
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.plan.window import Window
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import After, Plan, PoolTargets
from kubectl_upgrade.planner.make_plan import make_plan
from kubectl_upgrade.planner.options import Options, PoolOptions, Selection
from kubectl_upgrade.planner.pools.workers import left_out_of
from tests.support import golden
from tests.support.sample_facts import sample_facts

TO = Version.parse("v1.35.4")


def plan_of(
    facts: Facts, pool_options: PoolOptions | None = None, selection: Selection | None = None, at_once: str = "1"
) -> Plan:
    options = Options(
        max_unavailable=at_once,
        pool_options=pool_options or PoolOptions(),
        selection=selection or Selection(),
    )
    return make_plan(facts, TO, (), options)


def order(plan: Plan) -> str:
    return " ".join(node.name for pool in plan.pools for node in pool.nodes)


def labelled(facts: Facts, labels: dict[str, dict[str, str]]) -> Facts:
    nodes = tuple(replace(node, labels={**node.labels, **labels.get(node.name, {})}) for node in facts.nodes)
    return replace(facts, nodes=nodes)


def zones(facts: Facts, **by_zone: str) -> Facts:
    """Label nodes with zones: `a="w1 w4"`."""
    return labelled(facts, {name: {ZONE_LABEL: zone} for zone, names in by_zone.items() for name in names.split()})


def test_workers_go_zone_by_zone_then_by_name() -> None:
    facts = zones(sample_facts(workers=10), a="w10 w2 w4", b="w1 w3")
    assert order(plan_of(facts)) == "w5 w6 w7 w8 w9 w2 w4 w10 w1 w3"


def test_a_canary_comes_first_and_tolerates_no_failure() -> None:
    window = Window(from_="22:00", to="04:00", zone="UTC")
    pool_options = PoolOptions(
        canary=2, soak_seconds=60, pause=True, max_failures=3, drain_limit_seconds=600, window=window
    )
    (hop,) = plan_of(sample_facts(workers=6), pool_options, at_once="50%").hops
    canary, rest = (stage for stage in hop.stages if stage.works_on_pool)
    assert (canary.stage, canary.targets) == ("canary", PoolTargets(pool="workers", count=2))
    assert canary.after == After(soak_seconds=60, pause=True)
    assert (canary.max_unavailable, canary.max_failures) == (None, 0)
    assert (rest.stage, rest.max_unavailable, rest.max_failures, rest.after) == ("workers", "50%", 3, None)
    assert canary.window == rest.window == window
    assert canary.drain_limit_seconds == rest.drain_limit_seconds == 600
    assert canary.steps == rest.steps


def test_a_canary_never_takes_the_whole_pool() -> None:
    for workers, expected in ((1, ["workers"]), (2, ["canary", "workers"])):
        stages = [stage.stage for stage in plan_of(sample_facts(workers=workers), PoolOptions(canary=9)).hops[0].stages]
        assert [name for name in stages if name in {"canary", "workers"}] == expected


def test_each_pool_has_its_own_canary() -> None:
    nodes = {"w1": {"kubelet": Version.parse("v1.33.1")}, "w2": {"kubelet": Version.parse("v1.33.1")}}
    stages = plan_of(sample_facts(workers=4, nodes=nodes), PoolOptions(canary=1)).hops[0].stages
    assert [s.stage for s in stages][-5:-1] == ["workers-1-canary", "workers-1", "workers-2-canary", "workers-2"]


@pytest.mark.parametrize(
    ("select", "exclude", "expected"),
    [
        ((), (), "w1 w2 w3 w4"),
        (("w2",), (), "w2"),
        (("w2", "tier=db"), (), "w1 w2"),
        (("tier",), ("w1",), "w3"),
        ((), ("tier=web",), "w1 w2 w4"),
        (("tier!=db",), (), "w2 w3 w4"),
        (("!tier",), (), "w2 w4"),
        (("tier=web,!gpu", "gpu"), (), "w3 w4"),
    ],
)
def test_workers_are_chosen_by_name_or_labels(select: tuple[str, ...], exclude: tuple[str, ...], expected: str) -> None:
    labels = {"w1": {"tier": "db"}, "w3": {"tier": "web"}, "w4": {"gpu": "yes"}}
    facts = labelled(sample_facts(workers=4), labels)
    assert order(plan_of(facts, selection=Selection(select=select, exclude=exclude))) == expected


@pytest.mark.parametrize(
    "item",
    [
        "w9",
        "tier=none",
        "a b",
        "",
    ],
)
def test_a_selection_that_matches_nothing_is_an_error(item: str) -> None:
    with golden.raises(UsageError):
        left_out_of(sample_facts(), Selection(exclude=(item,)))
