"""A drain keeps a majority of a StatefulSet that has no PodDisruptionBudget, and `plan` names the ones at risk."""

import pytest

from kubectl_upgrade.simulation.resources import objects
from tests.support.drains import add_budget, notes, options, small, upgraded_workers
from tests.support.health_gate import finish, pods_of, stop
from tests.support.workloads import add_stateful_set, as_released, fewest_ready, findings_in, pinned, ready


@pytest.mark.slow
@pytest.mark.parametrize("policy", ["OrderedReady", "Parallel"])
@pytest.mark.parametrize(("nodes", "at_once"), [("w1 w1 w2", "1"), ("w1 w2 w3", "3"), ("w1 w1 w1 w2 w2", "2")])
async def test_a_majority_stays_ready(nodes, at_once, policy):
    operator = small(workers=4)
    add_stateful_set(operator.model, "db", *nodes.split(), podManagementPolicy=policy)
    plan = await operator.plan(options=options(max_unavailable=at_once, drain_seconds=300))
    assert await fewest_ready(operator.model, ["db"], finish(operator, plan)) == len(nodes.split()) // 2 + 1


@pytest.mark.slow
@pytest.mark.parametrize("why", ["released", "pdb"])
async def test_a_released_plan_and_a_pdb_decide_for_themselves(why):
    operator = small()
    add_stateful_set(operator.model, "db", "w1", "w1", "w2")
    if why == "pdb":
        add_budget(operator.model, "db", 2)
    plan = await operator.plan(options=options())
    assert bool(findings_in(plan, "stateful-set-majority")) is (why != "pdb")
    plan = as_released(plan) if why == "released" else plan
    assert await fewest_ready(operator.model, ["db"], finish(operator, plan)) == 1


async def test_a_member_that_does_not_come_back_stops_the_run_with_the_majority_intact():
    operator = small()
    add_stateful_set(operator.model, "db", "w1", "w1", "w2")
    operator.model.workloads.crashing["db"] = operator.model.configuration.version
    error = await stop(operator, await operator.plan(options=options()))
    assert "--ignore-workload shop/db" in error.fix
    assert (ready(operator.model, "db"), upgraded_workers(operator)) == (2, set())


@pytest.mark.slow
async def test_members_that_cannot_leave_their_node_do_not_stop_the_run():
    operator = small()
    add_stateful_set(operator.model, "db", "w1", "w1", "w2", pod=pinned("w1"))
    await finish(operator, await operator.plan(options=options()))
    assert "StatefulSet shop/db has no majority until w1 is uncordoned" in notes(operator)


@pytest.mark.slow
async def test_a_member_that_was_down_before_is_not_waited_for():
    operator = small()
    add_stateful_set(operator.model, "db", "w1", "w2", "cp1", podManagementPolicy="Parallel")
    broken = pods_of(operator.model, "db", "cp1")[0]
    operator.model.store.bind(broken, "gone")
    objects.set_crash_looping(broken)
    plan = await operator.plan(options=options())
    assert "only 2 of 3" in findings_in(plan, "stateful-set-majority")[0]
    await finish(operator, plan)
    assert "StatefulSet shop/db loses its majority" in notes(operator)


@pytest.mark.parametrize(
    ("strategy", "expected"),
    [
        ({"type": "OnDelete"}, "3 pods"),
        ({"rollingUpdate": {"partition": 2}}, "1 pod "),
        ({"rollingUpdate": {"partition": 3}}, ""),
    ],
)
async def test_plan_names_pods_that_are_older_than_their_template(strategy, expected):
    operator = small()
    vault = add_stateful_set(operator.model, "vault", "w1", "w2", "w3", updateStrategy=strategy)
    assert findings_in(await operator.plan(options=options()), "outdated-pods") == []
    vault["spec"]["template"]["spec"]["containers"][0]["image"] = "example.org/vault:2"
    found = findings_in(await operator.plan(options=options()), "outdated-pods")
    assert [f"shop/vault has {expected}" in one for one in found] == ([True] if expected else [])
