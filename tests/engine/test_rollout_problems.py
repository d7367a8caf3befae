"""A rollout is judged by its Nodes, and its problems are reported when they appear."""

import pytest

from kubectl_upgrade.cli.terminal.summary import left_behind_lines, result_lines
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.names import ROLLOUT_LABEL
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.older_formats.marks import ROLLOUT_ANNOTATION
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.stages.targets import left_behind
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.sample import from_plan
from tests.support import golden
from tests.support.admission import Webhook, register_webhook
from tests.support.drains import add_budget, add_workload, delete_budget, notes
from tests.support.machine_deployments import (
    START,
    TO,
    TOPOLOGY,
    capi,
    cluster,
    kubelets,
    nodes_of,
    objects,
    patch_spec,
    pool,
    reported,
)
from tests.support.operator import Operator, when_noted, when_stage_begins
from tests.support.stages import stage_names

BOTH = pytest.mark.parametrize("entry", [pool(replicas=3), capi(replicas=3)], ids=["machine-controller", "Cluster API"])


async def stuck_run(entry):
    operator = Operator(cluster(entry))
    operator.model.machines.stuck = "no capacity"
    plan = await operator.plan(TO)
    with pytest.raises(StepError, match="no capacity"):
        await operator.apply(plan)
    return operator, plan


@pytest.mark.repeated
@BOTH
async def test_a_pinned_image_stops_the_run_at_the_first_machine_and_blocks_the_next_plan(entry):
    model = cluster(entry)
    model.machines.image = START
    operator, before = Operator(model), set(model.nodes)
    with pytest.raises(StepError) as caught:
        await operator.apply(await operator.plan(TO))
    (new,) = set(model.nodes) - before
    golden.check([caught.value.message, caught.value.fix], new, '{"spec":{"paused":true}}')
    await operator.abort()
    golden.check(reported(await operator.plan(TO), "blocker"), new)
    await patch_spec(model, entry, paused=True)
    golden.check(reported(await operator.plan(TO), "blocker"), "paused")

    model.machines.image = None
    image = {"providerSpec" if entry.name == "pool1" else "infrastructureRef": {"name": "new"}}
    await patch_spec(model, entry, paused=False, template={"spec": image})
    await operator.apply(await operator.plan(TO))
    assert set(kubelets(model).values()) == {TO}


@pytest.mark.slow
@pytest.mark.parametrize("topology", [False, True])
async def test_the_plan_after_an_abort_waits_for_a_stuck_rollout(topology):
    model = cluster(*([TOPOLOGY] if topology else []), capi(topology=topology))
    model.machines.stuck = "no capacity"
    operator = Operator(model)
    with pytest.raises(StepError):
        await operator.apply(await operator.plan(TO))
    await operator.abort()
    plan = await operator.plan(TO)
    assert load_checked(write(plan).encode(), "plan") == plan
    golden.check(reported(plan, "warn"), "md-0", str(START))
    with pytest.raises(StepError, match="no capacity"):
        await operator.apply(plan)
    model.machines.stuck = ""
    await operator.apply(plan)
    assert set(kubelets(model).values()) == {TO}
    await Operator(from_plan(plan)).apply(plan)


async def test_the_kubelets_decide_whether_a_rollout_may_skip_a_hop():
    model = cluster()
    model.machines.image = Version.parse("v1.32.3")
    model.machines.add_deployment(pool())
    plan = await Operator(model).plan("v1.36.3", Options(via=(Version.parse(TO),)))
    assert ["machine-deployments" in stage_names(hop) for hop in plan.hops] == [True, True]
    golden.check(reported(plan, "warn"), "v1.32.3")


async def test_the_summary_does_not_count_machines_that_were_not_replaced():
    operator = Operator(cluster(capi(strategy="OnDelete"), capi("md-1")))
    plan = await operator.plan(TO)
    golden.check(list(result_lines(plan, await operator.apply(plan))), "1 of 2 groups")
    assert "prod:md-0" in "".join(left_behind_lines(plan))
    assert left_behind(plan) == (), "that would fail validate --strict for an unedited plan"
    golden.check_lines(notes(operator), "MachineDeployment/md-0")


async def test_machine_deployments_may_share_a_selector():
    model = cluster(pool(), pool("pool2"))
    for obj in objects(model):
        obj["spec"]["selector"] = {"matchLabels": {"role": "worker"}}
        obj["spec"]["template"]["metadata"]["labels"]["role"] = "worker"
    for obj in (*objects(model, kind="machinesets"), *objects(model, kind="machines")):
        obj["metadata"]["labels"]["role"] = "worker"
    operator = Operator(model)
    await operator.apply(await operator.plan(TO))
    assert set(kubelets(model).values()) == {TO}


@pytest.mark.slow
@BOTH
async def test_a_blocked_drain_names_pod_pdb_and_deadline(entry):
    model = cluster(entry)
    add_workload(model, "db", *nodes_of(model, entry))
    operator = Operator(model)
    when_stage_begins(operator, "machine-deployments", lambda: add_budget(model, "db", 0))
    plan = await operator.plan(TO)
    deadline, drains = ("skip-eviction-after", 3) if entry.name == "pool1" else ("indefinitely", 1)
    with golden.raises(StepError, "pod shop/db-", "PDB shop/db", deadline):
        await operator.apply(plan)
    assert notes(operator).count("warning: Machine") == drains
    assert sum(bool(model.node_object(node)["spec"].get("unschedulable")) for node in model.nodes.values()) == drains
    delete_budget(model, "db")
    await operator.apply(plan)
    assert set(kubelets(model).values()) == {TO}


@pytest.mark.slow
@BOTH
async def test_a_healthy_rollout_prints_no_warning(entry):
    operator = Operator(cluster(entry))
    await operator.apply(await operator.plan(TO))
    assert set(kubelets(operator.model).values()) == {TO}
    assert "warning:" not in notes(operator)


async def test_a_pod_that_does_not_terminate_is_named():
    model = cluster(pool())
    (pod,) = add_workload(model, "db", nodes_of(model, pool())[0])
    pod["metadata"]["finalizers"] = ["example.org/keep"]
    operator = Operator(model)
    with pytest.raises(StepError, match=rf"shop/{pod['metadata']['name']} \(Terminating\)"):
        await operator.apply(await operator.plan(TO))


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["machinedeployments", "machinesets", "machines"])
async def test_a_warning_event_is_printed_once_without_waiting_for_a_stall(kind):
    model = cluster(pool())
    operator = Operator(model)
    when_noted(
        operator, "1 updated", lambda: model.machines.warn(objects(model, kind=kind)[-1], "Failed", "no profile")
    )
    await operator.apply(await operator.plan(TO))
    assert notes(operator).count("warning:") == 1
    golden.check_lines(notes(operator), "no profile")


@pytest.mark.slow
async def test_a_new_node_that_is_not_ready_is_named():
    model = cluster(pool())
    operator = Operator(model)

    def break_new_node():
        node = model.nodes[nodes_of(model, pool())[-1]]
        node.kubelet.active = False
        model.settle(node)

    when_noted(operator, "2 updated", break_new_node)
    with golden.raises(StepError, "Node pool1-"):
        await operator.apply(await operator.plan(TO))
    golden.check_lines(notes(operator), "warning: Node")


async def test_a_refusal_during_the_run_comes_with_advice():
    model = cluster(pool())
    operator = Operator(model)
    webhook = Webhook(name="machines.example", kinds=frozenset({"MachineDeployment"}), text="no such image")
    when_stage_begins(operator, "machine-deployments", lambda: register_webhook(model, webhook))
    with golden.raises(StepError, "pool1", "no such image"):
        await operator.apply(await operator.plan(TO))


@pytest.mark.repeated
@pytest.mark.parametrize("others", [(), (capi(topology=True),)], ids=["alone", "with a MachineDeployment"])
async def test_a_machine_pool_is_announced_and_awaited(others):
    model = cluster(TOPOLOGY, *others)
    model.machines.add_pool(capi("mp-0", topology=True))
    operator = Operator(model)
    plan = await operator.plan(TO)
    golden.check(reported(plan, "warn"), "MachinePool prod/mp-0")
    await operator.apply(plan)
    assert set(kubelets(model).values()) == {TO}


async def test_a_role_that_may_not_list_machine_pools_is_blocked():
    model = cluster(TOPOLOGY, capi(topology=True))
    model.machines.add_pool(capi("mp-0", topology=True))
    model.denied = {"list machinepools"}
    operator = Operator(model)
    plan = await operator.plan(TO)
    golden.check(reported(plan, "blocker"), "machinepools")


@pytest.mark.repeated
@pytest.mark.parametrize("how", ["take-over", "abort"])
async def test_a_run_sets_no_annotation_but_recognizes_that_of_an_earlier_release(how):
    operator, plan = await stuck_run(pool())
    model, run = operator.model, await operator.run_id()
    metadata = objects(model)[0]["metadata"]
    assert metadata["annotations"] == {}
    metadata["annotations"][ROLLOUT_ANNOTATION] = f"{metadata['labels'].pop(ROLLOUT_LABEL)} from {START}"
    if how == "abort":
        await operator.successor().abort(run=run, plan=plan)
    else:
        model.machines.stuck = ""
        await operator.successor().apply(plan, run)
        assert set(kubelets(model).values()) == {TO}
    assert metadata["annotations"] == {}
