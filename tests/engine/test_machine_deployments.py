"""MachineDeployments roll out last and one after another. Errors name what blocks a rollout."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

import pytest

from kubectl_upgrade.engine.run_state.events import Note, StepBegins
from kubectl_upgrade.engine.run_state.run import Limits
from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.model.errors import PreflightError, StepError, StoppedError
from kubectl_upgrade.model.machines import ClusterTopology
from kubectl_upgrade.model.names import ROLLOUT_ANNOTATION
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.machine_deployments import START, TO, UID, capi, cluster, kubelets, objects, pool
from tests.support.operator import Operator, when_noted
from tests.support.sample_facts import waivers

TOPOLOGY = ClusterTopology(
    namespace="prod", name="prod", uid=UID.format(1), api="cluster.x-k8s.io/v1beta2", version=START
)


async def test_machine_deployments_of_a_kubeone_cluster_are_upgraded() -> None:
    model = cluster(pool(), pool("pool2", replicas=1), control_planes=3, workers=1)
    operator = Operator(model)
    plan = await operator.plan(TO)
    await operator.apply(plan)
    assert [node.name for pool_ in plan.pools for node in pool_.nodes] == ["w1"], "nodes of Machines belong to no pool"
    assert [entry.name for entry in plan.machine_deployments] == ["pool1", "pool2"]
    assert plan.hops[0].stages[-1].stage == "machine-deployments"
    assert load_checked(write(plan).encode(), "p") == plan
    assert set(kubelets(model).values()) == {TO}
    assert len(model.nodes) == 3 + 1 + 3
    for obj in objects(model):
        assert obj["spec"]["template"]["spec"]["versions"]["kubelet"] == "1.35.4", "it is written as before, without v"
        assert ROLLOUT_ANNOTATION not in obj["metadata"]["annotations"]
    upgraded = [
        e.id.target for e in operator.events if isinstance(e, StepBegins) and e.id.stage == "machine-deployments"
    ]
    assert upgraded == ["kube-system:pool1", "kube-system:pool2"], "one after the other"
    notes = [e.line for e in operator.events if isinstance(e, Note)]
    assert "kube-system:pool1: v1.34.4 -> v1.35.4, 2 Machines, RollingUpdate" in notes
    assert "kube-system:pool1: 1 updated, 2 ready, 2 available of 2" in notes


async def test_nodes_of_machines_are_never_asked_over_ssh() -> None:
    model = cluster(pool(), workers=1)
    facts = await gather(simulated_world(model))
    assert "w1" in facts.hosts
    assert not any(name.startswith("pool1") for name in facts.hosts)
    assert len(facts.machines.owners) == 2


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
    assert "pool1: no progress for 1800 s: 1 updated, 2 ready, 2 available of 2, 3 in total" in error.message
    assert "InfrastructureReady False (CreateFailed): quota exceeded: 20 of 20 servers" in error.message
    assert "Machine kube-system/pool1-" in error.message
    assert "kubectl -n kube-system get machinedeployments.cluster.k8s.io" in error.fix
    notes = "\n".join(e.line for e in operator.events if isinstance(e, Note))
    assert re.search(r"pool1: no progress for 30\d s:\n  Machine ", notes)
    assert set(kubelets(model).values()) == {TO}


async def test_an_old_machine_that_is_not_deleted_is_named() -> None:
    model = cluster(pool(replicas=1))
    model.machines.stuck_going = "pods shop/db-0: cannot evict, budget db allows none"
    operator = Operator(model)
    plan = await operator.plan(TO)
    with pytest.raises(StepError) as caught:
        await operator.apply(plan)
    error = caught.value
    assert "1 old Machine still being deleted" in error.message
    assert "Deleting True (DrainingNode): pods shop/db-0: cannot evict, budget db allows none" in error.message


async def test_new_machines_with_an_old_kubelet_are_reported() -> None:
    model = cluster(capi(replicas=1))
    model.machines.image = START
    operator = Operator(model)
    with pytest.raises(StepError) as caught:
        await operator.apply(await operator.plan(TO))
    error = caught.value
    assert "their kubelets are not v1.35.4: md-0-" in error.message
    assert "infrastructureRef" in error.fix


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
    assert ROLLOUT_ANNOTATION not in obj["metadata"]["annotations"]
    gives = [landed for landed in model.landed if "patch" in landed.what and landed.what.endswith("/pool1")]
    assert len(gives) == 2, "one patch sets the version, the other removes our annotation"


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
    assert ROLLOUT_ANNOTATION not in obj["metadata"]["annotations"]
    assert any("its controllers continue the rollout that this run started (from v1.34.4)" in line for line in notes)
    assert not any("changes by kubeadm and packages" in line and "pool1" in line for line in notes)


async def test_other_clusters_are_left_alone() -> None:
    model = cluster(workers=1)
    model.machines.add_deployment(capi("other", owner="Cluster/other"), nodes=False)
    operator = Operator(model)
    plan = await operator.plan(TO)
    await operator.apply(plan)
    assert plan.machine_deployments == ()
    notes = [entry.message for entry in plan.preflight if entry.check == "machine-deployments"]
    assert notes == [
        "MachineDeployment prod/other is not upgraded: no Machine of the Cluster other is a node of this cluster"
    ]
    (obj,) = objects(model, "cluster.x-k8s.io/v1beta2")
    assert obj["spec"]["template"]["spec"]["version"] == "v1.34.4"


async def test_a_topology_is_upgraded_through_its_cluster_object() -> None:
    model = cluster(TOPOLOGY, capi(topology=True), capi("md-1", topology=True, replicas=1))
    operator = Operator(model)
    plan = await operator.plan(TO)
    await operator.apply(plan)
    assert [stage.targets for stage in plan.hops[0].stages][-1] == "clusterTopologies"
    assert set(kubelets(model).values()) == {TO}
    patched = {landed.what.rpartition("/")[0].rpartition("/")[2] for landed in model.landed if "x-k8s" in landed.what}
    assert patched == {"clusters"}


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
    assert "no progress for 1800 s: waiting for its Cluster to set the version to v1.35.4" in message
    assert "Cluster prod/prod: TopologyReconciled False (OnHold): Control plane is upgrading" in message
    assert set(kubelets(model).values()) == {TO}


async def test_a_topology_that_somebody_sets_back_is_not_waited_for() -> None:
    model = cluster(TOPOLOGY, capi(topology=True, replicas=1))
    model.machines.topology_held = "a moment"
    operator = Operator(model)

    topology = objects(model, TOPOLOGY.api, "clusters")[0]["spec"]["topology"]
    when_noted(operator, "waiting for its Cluster", lambda: topology.update(version="v1.34.4"))
    with pytest.raises(StepError, match=r"Cluster prod/prod was changed to v1.34.4 during its rollout to v1.35.4"):
        await operator.apply(await operator.plan(TO))


async def test_paused_ones_block_before_anything_and_are_left_alone_when_waived() -> None:
    model = cluster(pool())
    (obj,) = objects(model)
    obj["spec"]["paused"] = True
    operator = Operator(model)
    waived = Options(waivers=waivers("machine-deployments"), availability_probe=False)

    with pytest.raises(PreflightError, match=r"MachineDeployment kube-system/pool1 at v1.34.4 is paused by it"):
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
    with pytest.raises(StoppedError, match=r"1 are left: kube-system:pool1"):
        await operator.apply(plan)
    versions = [obj["spec"]["template"]["spec"]["versions"]["kubelet"] for obj in objects(model)]
    assert versions == ["1.34.4", "1.35.4"]
    operator.limits = Limits()
    await operator.apply(plan)
    assert set(kubelets(model).values()) == {TO}


async def test_pausing_a_deployment_during_its_rollout_stops_the_wait() -> None:
    model = cluster(pool())
    operator = Operator(model)

    when_noted(operator, "1 updated", lambda: objects(model)[0]["spec"].update(paused=True))
    with pytest.raises(StepError, match=r"kube-system/pool1 is paused, so its controllers would not roll out"):
        await operator.apply(await operator.plan(TO))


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


async def test_a_deployment_that_somebody_sets_above_the_target_is_skipped() -> None:
    """The run skips it from then on and removes its annotation."""
    model = cluster(pool(), pool("pool2", replicas=1))
    operator = Operator(model)

    async def patch(body: Any) -> None:
        path = "/apis/cluster.k8s.io/v1alpha1/namespaces/kube-system/machinedeployments/pool1"
        await simulated_world(model).cluster.patch(path, body)

    newer = {"spec": {"template": {"spec": {"versions": {"kubelet": "1.36.3"}}}}}
    when_noted(operator, "1 updated", lambda: model.spawn(patch(newer)))
    plan = await operator.plan(TO)
    with pytest.raises(StepError, match=r"pool1 was changed to 1.36.3 during its rollout"):
        await operator.apply(plan)
    assert ROLLOUT_ANNOTATION in objects(model)[0]["metadata"]["annotations"]
    await operator.apply(plan)
    assert [ROLLOUT_ANNOTATION in obj["metadata"]["annotations"] for obj in objects(model)] == [False, False]
    versions = [obj["spec"]["template"]["spec"]["versions"]["kubelet"] for obj in objects(model)]
    assert versions == ["1.36.3", "1.35.4"]
    notes = [e.line for e in operator.events if isinstance(e, Note)]
    assert "MachineDeployment kube-system/pool1: this run no longer tracks it; its rollout continues" in notes
