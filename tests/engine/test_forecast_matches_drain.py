"""The forecast and the drain get the same cases, and have to agree on what happens to the workload `shop/app`."""

import pytest

from tests.support.drains import add_budget, add_workload, notes, options, small
from tests.support.health_gate import finish, pods_of
from tests.support.operator import when_step_begins
from tests.support.scripted_copy import effects_on, forecast_of, with_copy
from tests.support.surge import add_deployment
from tests.support.workloads import (
    DO_NOT_EVICT,
    add_job,
    add_pod,
    add_stateful_set,
    as_released,
    fewest_ready,
    pinned,
    succeed_after,
    was_evicted,
)


def annotated(model):
    add_workload(model, "app", "w1", "w2")[0]["metadata"]["annotations"] = DO_NOT_EVICT


def annotated_job(model):
    add_job(model, "app", "w1")
    pods_of(model, "app")[0]["metadata"]["annotations"] = DO_NOT_EVICT


def with_pdb(model):
    add_stateful_set(model, "app", "w1", "w1", "w2")
    add_budget(model, "app", 1)


def outdated(model):
    add_stateful_set(model, "app", "w1", "w2")["spec"]["template"]["spec"]["containers"][0]["image"] = "app:2"


def members(*nodes, **pod):
    return lambda model: add_stateful_set(model, "app", *nodes, pod=pod)


# name → how the workload is added, and the effects with a new plan and with a released one
CASES = {
    "one replica": (lambda model: add_deployment(model, "app"), "restart", "restart"),
    "two replicas on a node": (lambda model: add_workload(model, "app", "w1", "w1"), "", ""),
    "two members on a node": (members("w1", "w1", "w2"), "", "no-majority"),
    "members with a PDB": (with_pdb, "", ""),
    "members with local volumes": (members("w1", "w1", "w1", **pinned("w1")), *["down no-majority"] * 2),
    "a pending template": (outdated, "outdated", "outdated"),
    "a Job without retries": (lambda model: add_job(model, "app", "w1", backoffLimit=0), "waits", "interrupted"),
    "a Job with retries": (lambda model: add_job(model, "app", "w1"), "interrupted", "interrupted"),
    "a CI pod": (lambda model: add_pod(model, "app", "w1", restartPolicy="Never"), "waits", "deleted"),
    "an annotation": (annotated, "", ""),
    "an annotated Job": (annotated_job, "waits", "interrupted"),
}


async def effects_of_run(operator, plan):
    """Apply the plan, and describe what happened in the forecast's terms."""
    model, before = operator.model, pods_of(operator.model, "app")
    first = before[0]
    finishes, owner = first["spec"].get("restartPolicy") == "Never", first["metadata"].get("ownerReferences")
    if finishes:
        when_step_begins(operator, "w1", "drain-node", lambda: succeed_after(model, first, 30))
    fewest = await fewest_ready(model, ["app"], finish(operator, plan))
    revisions = [
        {pod["metadata"]["labels"].get("controller-revision-hash") for pod in pods}
        for pods in (before, pods_of(model, "app"))
    ]
    happened = {
        "waits": f"{first['metadata']['name']} to finish" in notes(operator),
        "interrupted": finishes and owner and was_evicted(first),
        "deleted": not owner and was_evicted(first),
        "down" if "nodeSelector" in first["spec"] else "restart": not finishes and fewest == 0,
        "no-majority": len(before) == 3 and fewest < 2,
        "outdated": not finishes and revisions[0] != revisions[1],
    }
    return {kind for kind, did in happened.items() if did}


@pytest.mark.repeated
@pytest.mark.parametrize("released", [False, True], ids=["new", "released"])
@pytest.mark.parametrize("case", CASES)
async def test_the_drain_does_what_was_forecast(case, released):
    add, *expected = CASES[case]
    operator = small()
    add(operator.model)
    plan = await operator.plan(options=options())
    plan = as_released(plan) if released else plan
    forecast = effects_on(await forecast_of(with_copy(operator.model), plan), "shop/app")
    assert forecast == await effects_of_run(operator, plan) == set(expected[released].split())
