"""MachineDeployments roll out last and one after another. Errors name what blocks a rollout."""

from dataclasses import replace
from typing import Any

import pytest

from kubectl_upgrade.engine.run_state.events import Note, StepBegins
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.model.errors import PreflightError, StepError, StoppedError
from kubectl_upgrade.model.names import ROLLOUT_LABEL
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.machine_deployments import TO, TOPOLOGY, UID, capi, cluster, kubelets, objects, pool
from tests.support.operator import Operator, when_noted
from tests.support.sample_facts import waivers
from tests.support.stages import comes_before


@pytest.mark.slow
async def test_machine_deployments_of_a_kubeone_cluster_are_upgraded() -> None:
    model = cluster(pool(), pool("pool2", replicas=1), control_planes=3, workers=1)
    operator = Operator(model)
    plan = await operator.plan(TO)
    await operator.apply(plan)
    assert [node.name for pool_ in plan.pools for node in pool_.nodes] == ["w1"], "nodes of Machines belong to no pool"
    assert [entry.name for entry in plan.machine_deployments] == ["pool1", "pool2"]
    assert comes_before(plan.hops[0], "workers", "machine-deployments")
    assert load_checked(write(plan).encode(), "p") == plan
    assert set(kubelets(model).values()) == {TO}
    assert len(model.nodes) == 3 + 1 + 3
    for obj in objects(model):
        assert obj["spec"]["template"]["spec"]["versions"]["kubelet"] == "1.35.4", "it is written as before, without v"
        assert ROLLOUT_LABEL not in obj["metadata"]["labels"]
    upgraded = [
        e.id.target for e in operator.events if isinstance(e, StepBegins) and e.id.stage == "machine-deployments"
    ]
    assert upgraded == ["kube-system:pool1", "kube-system:pool2"], "one after the other"
    notes = [e.line for e in operator.events if isinstance(e, Note)]
    assert "kube-system:pool1: v1.34.4 -> v1.35.4, 2 Machines, RollingUpdate" in notes
    golden.check_lines(notes, "kube-system:pool1", "available")


async def test_nodes_of_machines_are_never_asked_over_ssh() -> None:
    model = cluster(pool(), workers=1)
    facts = await gather(simulated_world(model))
    assert "w1" in facts.hosts
    assert not any(name.startswith("pool1") for name in facts.hosts)
    assert len(facts.machines.owners) == 2


@pytest.mark.slow
async def test_a_machine_that_does_not_get_ready_is_named_and_the_run_can_go_on() -> None:
    model = cluster(pool())
    model.machines.stuck = "quota exceeded: 20 of 20 servers"
    operator = Operator(model)
    plan = await operator.plan(TO)
    with pytest.raises(StepError) as caught:
        await operator.apply(plan)
    model.machines.stuck = ""
    await operator.apply(plan)
    error = caught.value
    golden.check(error.message, "1800 s", "pool1", "ReconcilingError", "quota exceeded")
    assert "Machine kube-system/pool1-" in error.message
    assert "kubectl -n kube-system get machinedeployments.cluster.k8s.io" in error.fix
    notes = "\n".join(e.line for e in operator.events if isinstance(e, Note))
    golden.check(notes, "pool1")
    assert set(kubelets(model).values()) == {TO}


@pytest.mark.slow
@pytest.mark.parametrize("nth", [1, 2, 3, 4, 5, 7])
@pytest.mark.parametrize("moment", ["before", "after"])
async def test_a_client_killed_at_any_request_can_go_on(nth: int, moment: Any) -> None:
    """The rollout goes on without the client. The next apply resumes it and sets no version twice."""
    model = cluster(pool())
    operator = Operator(model)
    plan = await operator.plan(TO)
    path = "/apis/cluster.k8s.io/v1alpha1/namespaces/kube-system/machinedeployments/pool1"
    model.faults.add(Fault(kind="client-kill", path=path, nth=nth, moment=moment))
    with pytest.raises(ClientKilled):
        await operator.apply(plan)
    await operator.apply(plan)
    assert set(kubelets(model).values()) == {TO}
    (obj,) = objects(model)
    assert ROLLOUT_LABEL not in obj["metadata"]["labels"]
    gives = [landed for landed in model.landed if "patch" in landed.what and landed.what.endswith("/pool1")]
    assert len(gives) == 2, "one patch sets the version, the other removes our label"


@pytest.mark.slow
async def test_workers_of_machines_move_once_in_two_hops() -> None:
    model = cluster(pool())
    operator = Operator(model)
    options = Options(availability_probe=False, via=(Version.parse(TO),))

    plan = await operator.plan("v1.36.3", options)
    await operator.apply(plan)
    assert [[s.stage for s in hop.stages if s.targets == "machineDeployments"] for hop in plan.hops] == [
        [],
        ["machine-deployments"],
    ]
    assert set(kubelets(model).values()) == {"v1.36.3"}


async def test_workers_of_machines_move_in_two_hops_when_their_kubelets_would_be_too_old() -> None:
    model = cluster(pool(version=Version.parse("v1.33.1")), version="v1.34.4")
    for name, node in model.nodes.items():
        if name.startswith("pool1"):
            node.kubelet.version = node.kubelet.reported = Version.parse("v1.33.1")
    options = Options(availability_probe=False, via=(Version.parse(TO), Version.parse("v1.36.3")))
    plan = await Operator(model).plan("v1.37.0", options)
    stages = [[s.stage for s in hop.stages if s.targets == "machineDeployments"] for hop in plan.hops]
    assert stages == [[], ["machine-deployments"], ["machine-deployments"]]


@pytest.mark.slow
async def test_an_abort_says_that_the_rollout_goes_on() -> None:
    model = cluster(pool())
    model.machines.stuck = "no more addresses"
    operator = Operator(model)
    plan = await operator.plan(TO)
    with pytest.raises(StepError):
        await operator.apply(plan)
    notes = await operator.abort()
    (obj,) = objects(model)
    assert obj["spec"]["template"]["spec"]["versions"]["kubelet"] == "1.35.4"
    assert ROLLOUT_LABEL not in obj["metadata"]["labels"]
    golden.check_lines(notes, "v1.34.4")


async def test_other_clusters_are_left_alone() -> None:
    model = cluster(workers=1)
    model.machines.add_deployment(capi("other", owner="Cluster/other"), nodes=False)
    operator = Operator(model)
    plan = await operator.plan(TO)
    await operator.apply(plan)
    assert plan.machine_deployments == ()
    notes = [entry.message for entry in plan.preflight if entry.check == "machine-deployments"]
    golden.check(notes, "MachineDeployment", "prod/other")
    (obj,) = objects(model, "cluster.x-k8s.io/v1beta2")
    assert obj["spec"]["template"]["spec"]["version"] == "v1.34.4"


@pytest.mark.slow
async def test_a_topology_is_upgraded_through_its_cluster_object() -> None:
    model = cluster(TOPOLOGY, capi(topology=True), capi("md-1", topology=True, replicas=1))
    operator = Operator(model)
    plan = await operator.plan(TO)
    await operator.apply(plan)
    assert "clusterTopologies" in [stage.targets for stage in plan.hops[0].stages]
    assert set(kubelets(model).values()) == {TO}
    patched = {landed.what.rpartition("/")[0].rpartition("/")[2] for landed in model.landed if "x-k8s" in landed.what}
    assert patched == {"clusters"}


@pytest.mark.slow
async def test_a_topology_that_does_not_roll_out_says_why() -> None:
    model = cluster(TOPOLOGY, capi(topology=True, replicas=1))
    model.machines.topology_held = "Control plane is upgrading"
    operator = Operator(model)
    plan = await operator.plan(TO)
    with pytest.raises(StepError) as caught:
        await operator.apply(plan)
    model.machines.topology_held = ""
    await operator.apply(plan)
    message = str(caught.value)
    golden.check(message, "1800 s", "v1.35.4", "prod/prod", "TopologyReconciled", "OnHold")
    assert set(kubelets(model).values()) == {TO}


async def test_a_topology_that_somebody_sets_back_is_not_waited_for() -> None:
    model = cluster(TOPOLOGY, capi(topology=True, replicas=1))
    model.machines.topology_held = "a moment"
    operator = Operator(model)

    topology = objects(model, TOPOLOGY.api, "clusters")[0]["spec"]["topology"]
    when_noted(operator, "waiting for its Cluster", lambda: topology.update(version="v1.34.4"))
    with golden.raises(StepError, "prod/prod", "v1.34.4", "v1.35.4"):
        await operator.apply(await operator.plan(TO))


@pytest.mark.slow
async def test_paused_ones_block_before_anything_and_are_left_alone_when_waived() -> None:
    model = cluster(pool())
    (obj,) = objects(model)
    obj["spec"]["paused"] = True
    operator = Operator(model)
    waived = Options(waivers=waivers("machine-deployments"), availability_probe=False)

    with golden.raises(PreflightError, "MachineDeployment", "kube-system/pool1", "v1.34.4"):
        await operator.apply(await operator.plan(TO))
    plan = await operator.plan(TO, waived)
    await operator.apply(plan)
    assert {version for name, version in kubelets(model).items() if name.startswith("pool1")} == {"v1.34.4"}
    obj["spec"]["paused"] = False
    await operator.apply(await operator.plan(TO))
    assert plan.machine_deployments == ()
    assert set(kubelets(model).values()) == {TO}, "a later plan upgrades it"


async def test_one_deployment_can_be_upgraded_before_the_others() -> None:
    model = cluster(pool(replicas=1), pool("pool2", replicas=1))
    operator = Operator(model, limits=Limits(only=frozenset({"kube-system:pool2"})))
    plan = await operator.plan(TO)
    with golden.raises(StoppedError, "kube-system:pool1"):
        await operator.apply(plan)
    versions = [obj["spec"]["template"]["spec"]["versions"]["kubelet"] for obj in objects(model)]
    assert versions == ["1.34.4", "1.35.4"]
    operator.limits = Limits()
    await operator.apply(plan)
    assert set(kubelets(model).values()) == {TO}


@pytest.mark.slow
async def test_pausing_a_deployment_during_its_rollout_stops_the_wait() -> None:
    model = cluster(pool())
    operator = Operator(model)

    when_noted(operator, "1 updated", lambda: objects(model)[0]["spec"].update(paused=True))
    with golden.raises(StepError, "kube-system/pool1"):
        await operator.apply(await operator.plan(TO))


@pytest.mark.slow
async def test_a_deployment_with_on_delete_is_not_waited_for() -> None:
    model = cluster(capi(strategy="OnDelete"))
    operator = Operator(model)
    await operator.apply(await operator.plan(TO))
    assert any(isinstance(e, Note) and "OnDelete, so delete the old Machines" in e.line for e in operator.events)
    assert not any(isinstance(e, Note) and "not in the plan" in e.line for e in operator.events), (
        "such Machines are not reported as missing in the plan"
    )
    assert {version for name, version in kubelets(model).items() if name.startswith("md-0")} == {"v1.34.4"}


async def test_deployments_that_are_gone_or_changed_since_the_plan_are_skipped() -> None:
    model = cluster(pool(), pool("pool2", replicas=1))
    operator = Operator(model)
    plan = await operator.plan(TO)
    by_name = {obj["metadata"]["name"]: obj for obj in objects(model)}
    by_name["pool1"]["spec"]["template"]["spec"]["versions"]["kubelet"] = "1.34.9"
    gone = replace(plan.machine_deployments[1], uid=UID.format(77))
    await operator.apply(replace(plan, machine_deployments=(plan.machine_deployments[0], gone)))
    assert "v1.34.4" in kubelets(model).values(), "no Machine was replaced"
    assert [obj["spec"]["template"]["spec"]["versions"]["kubelet"] for obj in objects(model)] == ["1.34.9", "1.34.4"]


@pytest.mark.slow
async def test_a_deployment_that_somebody_sets_above_the_target_is_skipped() -> None:
    """The run skips it from then on and removes its label."""
    model = cluster(pool(), pool("pool2", replicas=1))
    operator = Operator(model)

    async def patch(body: Any) -> None:
        path = "/apis/cluster.k8s.io/v1alpha1/namespaces/kube-system/machinedeployments/pool1"
        await simulated_world(model).cluster.patch(path, body)

    newer = {"spec": {"template": {"spec": {"versions": {"kubelet": "1.36.3"}}}}}
    when_noted(operator, "1 updated", lambda: model.spawn(patch(newer)))
    plan = await operator.plan(TO)
    with golden.raises(StepError, "pool1", "1.36.3"):
        await operator.apply(plan)
    assert ROLLOUT_LABEL in objects(model)[0]["metadata"]["labels"]
    await operator.apply(plan)
    assert [ROLLOUT_LABEL in obj["metadata"]["labels"] for obj in objects(model)] == [False, False]
    versions = [obj["spec"]["template"]["spec"]["versions"]["kubelet"] for obj in objects(model)]
    assert versions == ["1.36.3", "1.35.4"]
    notes = [e.line for e in operator.events if isinstance(e, Note)]
    golden.check_lines(notes, "MachineDeployment", "kube-system/pool1")
