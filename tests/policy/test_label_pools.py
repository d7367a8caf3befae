"""Pools by label: their members, their stages, and their limits in a simulated upgrade."""

import pytest

from kubectl_upgrade.engine.preflight.examine import examine
from kubectl_upgrade.engine.run_state.events import StepBegins, StepEnds
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.check_context import context_of_plan
from kubectl_upgrade.review.departures import departures
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.draining.drain import DrainNode
from tests.support import golden
from tests.support.drains import add_budget, add_workload, upgraded_workers
from tests.support.label_pools import label, labelled, policy_choices
from tests.support.operator import Operator, assert_upgraded, leftovers
from tests.support.renewal import with_new_settings

THREE = """\
to: v1.35.4
availabilityProbe: false
pools:
- {name: web, selector: tier=web, maxUnavailable: 50%, canary: 1, soak: 10m, drainTimeout: 2m}
- {name: gpu, selector: tier=gpu, maxUnavailable: 2, canary: 2, soak: 30m, drainTimeout: 20m}
- {name: storage, selector: tier=storage, maxUnavailable: 1, drainTimeout: 7m}
"""


async def checked(model, text, *words):
    chosen = policy_choices(text, *words)
    return await check_upgrade(simulated_world(model), chosen.requested, chosen.options)


async def planned(model, text, *words):
    """The plan, as `apply` reads it from its file."""
    return load_checked(write(plan_upgrade(await checked(model, text, *words))).encode(), "p.yaml")


def members(plan):
    return [(pool.name, " ".join(node.name for node in pool.nodes)) for pool in plan.pools]


def pool_limits(plan):
    stages = (stage for stage in plan.hops[-1].stages if stage.works_on_pool and not stage.targets.count)
    return {one.stage: (one.max_unavailable, *(d.timeout_seconds for d in one.steps_of(DrainNode))) for one in stages}


def timed(operator):
    """Fills a mapping from (node, step) to the times at which the step began and ended."""
    times = {}

    def record(event):
        if isinstance(event, StepBegins | StepEnds):
            times.setdefault((event.id.target, event.id.step), []).append(operator.model.now)

    operator.on_event = record
    return times


@pytest.mark.slow
async def test_three_pools_are_upgraded_in_their_order_with_their_own_limits():
    model = labelled(*["storage"] * 3, *["gpu"] * 6, *["web"] * 7, "")
    operator, plan = Operator(model), await planned(model, THREE)
    times = timed(operator)
    await operator.apply(plan)
    assert_upgraded(model)
    assert await leftovers(model) == []

    def outages(first, last):
        """From the start of each node's drain to its uncordon, in order."""
        names = (f"w{number}" for number in range(first, last + 1))
        return sorted((times[name, "drain-node"][0], times[name, "uncordon-node"][-1]) for name in names)

    def most_at_once(spans):
        return max(sum(start <= moment < end for start, end in spans) for moment, _ in spans)

    web, gpu, storage, others = outages(10, 16), outages(4, 9), outages(1, 3), outages(17, 17)
    for earlier, later in (web, gpu), (gpu, storage), (storage, others):
        assert max(end for _, end in earlier) <= later[0][0]
    assert [most_at_once(pool) for pool in (web, gpu, storage)] == [3, 2, 1]
    # the canaries go one at a time, and only the last one is followed by the soak
    assert 600 <= web[1][0] - web[0][1] < 900
    assert 0 <= gpu[1][0] - gpu[0][1] < 300
    assert 1800 <= gpu[2][0] - gpu[1][1] < 2100
    assert storage[1][0] - storage[0][1] < 300


@pytest.mark.slow
@pytest.mark.parametrize(("node", "seconds", "before"), [("w3", 120, ""), ("w2", 1200, "w3"), ("w1", 420, "w2 w3")])
async def test_a_blocked_drain_ends_at_the_timeout_of_its_pool(node, seconds, before):
    model = labelled("storage", "gpu", "web")
    add_workload(model, "ledger2", node)
    add_budget(model, "ledger2", 0)
    operator = Operator(model)
    plan = await planned(model, THREE + "waivers: [{check: disruption-budgets, reason: test, until: 2999-01-01}]")
    times = timed(operator)
    with pytest.raises(StepError, match=node):
        await operator.apply(plan)
    start, end = times[node, "drain-node"]
    assert seconds <= end - start < seconds + 30
    assert upgraded_workers(operator) == set(before.split())


@pytest.mark.repeated
@pytest.mark.parametrize(
    ("pools", "expected"),
    [
        ("{name: x, selector: tier=b}", [("x", "w2"), ("workers", "w1 w3")]),
        ("{name: rest}, {name: x, selector: tier=b}", [("rest", "w1 w3"), ("x", "w2")]),
        ("{name: workers, selector: tier}", [("workers", "w1 w2"), ("other-workers", "w3")]),
        ("{name: x, selector: 'tier in (a, b)'}, {name: z, selector: '!tier'}", [("x", "w1 w2"), ("z", "w3")]),
        ("{name: x, selector: 'tier notin (a,c), tier != b'}", [("x", "w3"), ("workers", "w1 w2")]),
        ("{name: x, selector: tier=c, optional: true}", [("workers", "w1 w2 w3")]),
        ("{name: x, selector: kubernetes.io/os=linux}", [("x", "w1 w2 w3")]),
    ],
)
async def test_members(pools, expected):
    assert members(await planned(labelled("a", "b", ""), f"pools: [{pools}]")) == expected


async def test_an_excluded_worker_may_match_two_pools_or_leave_one_empty():
    model = labelled("a", "b")
    label(model, "w2", "gpu", "")
    text = "pools: [{name: x, selector: tier}, {name: gpu, selector: gpu}]"
    assert members(await planned(model, text, "--exclude", "w2")) == [("x", "w1")]


async def test_a_pool_is_split_by_kubelet_version_and_each_part_has_its_limits():
    model = labelled("storage", "gpu", "web", "web")
    kubelet = model.nodes["w4"].kubelet
    kubelet.version = kubelet.reported = Version.parse("v1.34.1")
    plan = await planned(model, THREE)
    assert members(plan) == [("web-1", "w4"), ("web-2", "w3"), ("gpu", "w2"), ("storage", "w1")]
    assert pool_limits(plan) == {
        "web-1": ("50%", 120),
        "web-2": ("50%", 120),
        "gpu": ("2", 1200),
        "storage": ("1", 420),
    }


async def test_workers_with_etcd_members_still_go_one_at_a_time():
    model = labelled(*["db"] * 5)
    for name in ("w1", "w2", "w3"):
        model.nodes[name].etcd_service = True
    plan = await planned(model, "reboot: always\npools: [{name: db, selector: tier=db, maxUnavailable: 100%}]")
    assert members(plan) == [("db-1", "w4 w5"), ("db-2", "w1 w2 w3")]
    assert pool_limits(plan) == {"db-1": ("100%", 900), "db-2": ("1", 900)}


@pytest.mark.repeated
@pytest.mark.parametrize("kind", ["to: v1.36.3", "reboot: always", "reboot: always\nreconfigure: true"])
async def test_every_kind_of_plan_has_the_limits_of_the_pools(kind):
    model = labelled("storage", "gpu", "web", "")
    if "reconfigure" in kind:
        with_new_settings(model)
    plan = await planned(model, THREE.replace("to: v1.35.4", kind))
    expected = {"web": ("50%", 120), "gpu": ("2", 1200), "storage": ("1", 420), "workers": ("10%", 900)}
    assert list(pool_limits(plan).items()) == list(expected.items())


async def test_a_grace_period_is_compared_with_the_timeout_of_its_own_pool():
    model = labelled("storage", "gpu", "web")
    for app, node in ("training", "w2"), ("frontend", "w3"):
        for pod in add_workload(model, app, node):
            pod["spec"]["terminationGracePeriodSeconds"] = 600
    made = await checked(model, THREE)
    plan = plan_upgrade(made)
    assert context_of_plan(plan, made.facts).longer_drain_caps == made.context.longer_drain_caps
    for results in made.check_results, (await examine(simulated_world(model), plan)).check_results:
        (message,) = [one.finding.message for one in results if one.check == "wait-limits"]
        assert "120 s" in message
        assert "frontend" in message
        assert "training" not in message


async def test_a_review_lists_the_canaries_of_each_pool_and_no_missing_stage():
    plan = await planned(labelled("storage", "storage", "gpu", "gpu", "gpu", "web", "web"), THREE)
    golden.check_lines("\n".join(map(str, departures(plan))), "web 1, gpu 2")
    assert [one for one in departures(plan) if one.change == "removed" and "stage" in one.what] == []
