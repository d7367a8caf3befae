"""What `plan` reports about rollouts before the control plane changes."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.resources.api_paths import CONTROL_PLANES
from tests.support import golden
from tests.support.admission import Webhook, register_webhook
from tests.support.drains import add_budget, add_workload
from tests.support.machine_deployments import (
    START,
    TO,
    TOPOLOGY,
    capi,
    cluster,
    kubelets,
    nodes_of,
    objects,
    pool,
    reported,
)
from tests.support.operator import Operator
from tests.support.sample_facts import waivers
from tests.support.stages import without_stages
from tests.support.surge import add_deployment

PATCH = "v1.34.9"
TWO_HOPS = "v1.36.3", Options(availability_probe=False, via=(Version.parse(TO),))


def without_topology():
    """A simulated cluster, its Cluster, and its control plane object."""
    model = cluster(TOPOLOGY, capi())
    (owner,) = objects(model, TOPOLOGY.api, "clusters")
    del owner["spec"]["topology"]
    return model, owner, model.store.find(CONTROL_PLANES, "prod", "prod")


async def test_a_patch_upgrade_checks_the_drains_of_machines():
    model = cluster(pool(version=Version.parse("v1.34.3")), version="v1.34.3")
    operator = Operator(model)
    earlier = await operator.plan(str(START))
    assert reported(earlier, "warn") == []
    first, second = nodes_of(model, pool())
    add_workload(model, "db", first)
    add_budget(model, "db", 0)
    add_workload(model, "cluster-autoscaler-5d4f", second)
    add_deployment(model, node=second)
    (bare,) = add_workload(model, "debug", second)
    del bare["metadata"]["ownerReferences"]
    (busy,) = add_workload(model, "render", second)
    busy["metadata"]["annotations"] = {"karpenter.sh/do-not-disrupt": "true"}
    plan = await operator.plan(str(START), Options(surge=True))
    golden.check(reported(plan, "blocker", ""), "shop/db", "shop/debug")
    golden.check(reported(plan, "warn", ""), "cluster-autoscaler", "shop/cart", "shop/render")
    golden.check(reported(plan, "warn", "machine-drains"), "2 h", "shop/db")
    with pytest.raises(PreflightError, match="shop/db"):
        await operator.apply(earlier)


@pytest.mark.parametrize(
    ("entry", "options"),
    [(capi(strategy="OnDelete"), Options()), (pool(), Options(same_version=True))],
    ids=["OnDelete", "maintenance"],
)
async def test_a_pdb_on_a_machine_that_stays_does_not_block(entry, options):
    model = cluster(entry)
    add_workload(model, "db", nodes_of(model, entry)[0])
    add_budget(model, "db", 0)
    assert reported(await Operator(model).plan(TO, options), "blocker", "") == []


@pytest.mark.parametrize("surge", [0, 1])
async def test_the_only_worker_is_no_problem_if_its_replacement_comes_first(surge):
    model = cluster(pool(replicas=1, max_surge=str(surge), max_unavailable=str(1 - surge)))
    add_workload(model, "web", *nodes_of(model, pool()))
    assert len(reported(await Operator(model).plan(PATCH), "warn", "only-worker")) == 1 - surge


async def test_drain_limits_and_skipped_drains_are_announced():
    model = cluster(pool(), capi())
    (controller,) = add_workload(model, "machine-controller", "cp1")
    controller["metadata"]["labels"]["app"] = "machine-controller"
    controller["spec"]["containers"][0]["args"] = ["-skip-eviction-after", "45m"]
    node = model.node_object(model.nodes[nodes_of(model, pool())[0]])
    node["metadata"]["annotations"]["kubermatic.io/skip-eviction"] = "true"
    first, second = objects(model, TOPOLOGY.api, "machines")
    first["spec"]["deletion"] = {"nodeDrainTimeoutSeconds": 600}
    second["metadata"]["annotations"] = {"machine.cluster.x-k8s.io/exclude-node-draining": ""}
    plan = await Operator(model).plan(TO)
    golden.check(reported(plan, "info"), "45 min", "10 min")
    golden.check(reported(plan, "warn"), "skip-eviction", "exclude-node-draining")


@pytest.mark.parametrize(
    ("does", "text", "result"),
    [
        ("deny", "no such image", "blocker"),
        ("fail", "connection refused", "blocker"),
        ("deny", "the kubelet may not be newer than the control plane", "warn"),
        ("refuse-dry-runs", "", "warn"),
    ],
)
async def test_the_version_patch_is_sent_as_a_dry_run(does, text, result):
    model = cluster(pool(), capi(topology=True), TOPOLOGY)
    kinds = frozenset({"MachineDeployment", "Cluster"})
    register_webhook(model, Webhook(name="machines.example", kinds=kinds, does=does, text=text))
    plan = await Operator(model).plan(TO)
    golden.check(reported(plan, result, "machine-rollouts"), "kube-system/pool1", "prod/prod", TO)
    assert model.landed == []


@pytest.mark.slow
async def test_apply_repeats_the_dry_run_unless_the_rollout_was_removed_from_the_plan():
    model = cluster(pool())
    operator = Operator(model)
    plan = await operator.plan(TO)
    register_webhook(model, Webhook(name="machines.example", kinds=frozenset({"MachineDeployment"})))
    with pytest.raises(PreflightError, match="machine-rollouts"):
        await operator.apply(plan)
    await operator.apply(replace(plan, hops=(without_stages(plan.hops[0], "machine-deployments", "clean-up"),)))
    assert kubelets(model)["cp1"] == TO


@pytest.mark.parametrize("problem", ["no reference", "missing", "not external", "forbidden"])
async def test_a_control_plane_object_without_which_nodes_are_not_drained(problem):
    model, owner, plane = without_topology()
    assert reported(await Operator(model).plan(PATCH), "warn") == []
    if problem == "no reference":
        del owner["spec"]["controlPlaneRef"]
    elif problem == "missing":
        owner["spec"]["controlPlaneRef"]["name"] = "gone"
    elif problem == "not external":
        plane["status"] = {}
    else:
        model.denied = {"get prod"}
    plan = await Operator(model).plan(PATCH)
    golden.check(reported(plan, "warn"), "prod/md-0")
    assert bool(reported(plan, "blocker")) == (problem == "missing")


async def test_a_control_plane_object_that_stays_at_the_old_minor_blocks():
    model, _, _ = without_topology()
    golden.check(reported(await Operator(model).plan(TO), "blocker"), "ExternalControlPlane", "v1.34.4")
    skip = {"machineset.cluster.x-k8s.io/skip-preflight-checks": "KubernetesVersionSkew"}
    objects(model, TOPOLOGY.api)[0]["metadata"]["annotations"] = skip
    assert reported(await Operator(model).plan(TO), "blocker") == []


async def test_on_delete_in_a_topology_blocks_two_hops():
    operator = Operator(cluster(TOPOLOGY, capi(topology=True, strategy="OnDelete")))
    golden.check(reported(await operator.plan(*TWO_HOPS), "blocker"), "OnDelete", "v1.36.3")
    assert reported(await operator.plan(TO), "blocker") == []
    assert reported(await Operator(cluster(capi(strategy="OnDelete"))).plan(*TWO_HOPS), "blocker") == []


async def test_on_delete_in_a_topology_holds_up_later_machine_deployments():
    model = cluster(TOPOLOGY, capi(topology=True, strategy="OnDelete"), capi("md-1", topology=True))
    golden.check(reported(await Operator(model).plan(TO), "blocker"), "md-0", "md-1")
    objects(model, TOPOLOGY.api, "clusters")[0]["spec"]["topology"]["workers"]["machineDeployments"].reverse()
    assert reported(await Operator(model).plan(TO), "blocker") == []


@pytest.mark.slow
@pytest.mark.parametrize(("annotation", "held"), [("defer-upgrade", 1), ("hold-upgrade-sequence", 2)])
async def test_a_deferred_upgrade_is_treated_like_a_pause(annotation, held):
    model = cluster(TOPOLOGY, *(capi(f"md-{number}", topology=True, replicas=1) for number in range(3)))
    entries = objects(model, TOPOLOGY.api, "clusters")[0]["spec"]["topology"]["workers"]["machineDeployments"]
    entries[1]["metadata"] = {"annotations": {f"topology.cluster.x-k8s.io/{annotation}": ""}}
    operator = Operator(model)
    golden.check(reported(await operator.plan(TO), "blocker"), annotation)
    assert len(reported(await operator.plan(*TWO_HOPS), "blocker", "machine-rollouts")) == held
    await operator.apply(
        await operator.plan(TO, Options(waivers=waivers("machine-deployments"), availability_probe=False))
    )
    assert list(kubelets(model).values()).count(str(START)) == held
