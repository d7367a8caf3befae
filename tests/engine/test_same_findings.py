"""`plan` and `apply` judge an unchanged cluster alike, for every kind of plan."""

from dataclasses import fields, replace

import pytest

from kubectl_upgrade.engine.preflight.examine import compare, examine
from kubectl_upgrade.model.host.containerd import ContainerdRelease
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade, plan_rollback, plan_upgrade
from kubectl_upgrade.planner.check_context import context_of_plan
from kubectl_upgrade.planner.options import Maintenance, Options, Selection
from kubectl_upgrade.simulation.sample import from_plan, sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support.external_etcd import with_external_etcd
from tests.support.machine_deployments import cluster, pool
from tests.support.no_drain import NO_DRAIN, waiving
from tests.support.operator import Operator
from tests.support.renewal import with_kubelet_setting, with_new_settings
from tests.support.surge import add_deployment
from tests.support.workloads import add_stateful_set

FROM, PATCH, NEXT, TWO_HOPS = "v1.35.3", "v1.35.4", "v1.36.3", "v1.37.3"
REBOOT = Maintenance(updates="security", reboot="always")
KINDS = {
    "minor": (NEXT, Options()),
    "patch": (PATCH, Options()),
    "two hops": (TWO_HOPS, Options()),
    "by kubeadm": (NEXT, Options(one_restart=False)),
    "no drain": (NEXT, NO_DRAIN),
    "no drain in two hops": (TWO_HOPS, NO_DRAIN),
    "surge": (NEXT, Options(surge=True)),
    "upgrade with maintenance": (PATCH, Options(maintenance=REBOOT)),
    "maintenance": ("", Options(same_version=True, maintenance=REBOOT)),
    "updates without a reboot": (
        "",
        Options(same_version=True, maintenance=Maintenance(updates="all", reboot="never")),
    ),
    "containerd": ("", Options(same_version=True, maintenance=Maintenance(containerd=ContainerdRelease("2.3")))),
    "drains only": ("", Options(same_version=True)),
    "reconfiguration": ("", Options(same_version=True, reconfigure=True)),
    "renewal": ("", Options(same_version=True, renew_certificates=True)),
}


async def ordinary():
    model = sample(3, 2, FROM)
    add_deployment(model)
    return model


async def one_node():
    return sample(1, 0, FROM)


async def endpoint_on_a_control_plane():
    model = sample(3, 1, FROM)
    model.configuration.endpoint = f"{model.nodes['cp1'].address}:6443"
    model.publish_configuration()
    return model


async def virtual_ip():
    model = sample(3, 1, FROM)
    model.nodes["cp1"].virtual_ip_manager = "kube-vip.yaml"
    return model


async def external_etcd():
    return from_plan(with_external_etcd(await Operator(sample(3, 1, FROM)).plan(NEXT)))


async def machine_deployment():
    return cluster(pool(version=sample(1, 0, FROM).configuration.version), workers=1, version=FROM)


async def shrinking_kubelets():
    return with_kubelet_setting("kubeReserved: {memory: 2Gi}", FROM)


async def rejected_pods():
    model = sample(3, 2, FROM)
    model.node_object(model.nodes["w1"])["metadata"]["labels"]["disk"] = "ssd"
    for node in ("cp2", "w2"):
        add_stateful_set(model, f"archive-{node}", node, pod={"nodeSelector": {"disk": "ssd"}})
    return model


CLUSTERS = [
    ordinary,
    one_node,
    endpoint_on_a_control_plane,
    virtual_ip,
    external_etcd,
    machine_deployment,
    shrinking_kubelets,
    rejected_pods,
]


def findings(check_results):
    return {(one.check, one.result, one.finding) for one in check_results if one.finding}


def meaning(context, facts):
    """The fields of a context, with those about drains replaced by their effect."""
    only_planning = {"planning", "one_restart", "config_maps_before", "averted_restarts"}
    found = {one.name: getattr(context, one.name) for one in fields(context) if one.name not in only_planning}
    drained = [node.name for node in context.drained(facts.nodes)]
    own = set(drained) - context.replaced
    return found | {"drains": drained, "drains_all": None, "keeps_unmanaged": bool(own) and context.keeps_unmanaged}


async def assert_judged_alike(model, plan, planned):
    assert plan.hops
    world = simulated_world(model)
    assert findings((await examine(world, plan)).check_results) - findings(planned.check_results) == set()
    facts = (await compare(world, plan)).facts
    assert meaning(context_of_plan(plan, facts), facts) == meaning(planned.context, facts)


async def plan_and_compare(model, to, options):
    checked = await check_upgrade(simulated_world(model), RequestedVersion.parse(to), options)
    await assert_judged_alike(model, plan_upgrade(checked), checked)


@pytest.mark.repeated
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("make", CLUSTERS)
async def test_apply_finds_nothing_that_plan_did_not(make, kind):
    model = await make()
    if kind == "reconfiguration" and make is not shrinking_kubelets:
        with_new_settings(model)
    to, options = KINDS[kind]
    if options is NO_DRAIN and make is shrinking_kubelets:
        options = waiving("node-capacity")
    if options is NO_DRAIN and make is rejected_pods:
        options = waiving("pod-readmission")
    await plan_and_compare(model, to, options)


@pytest.mark.parametrize(("to", "options"), [(FROM, Options()), KINDS["reconfiguration"]], ids=["upgrade", "settings"])
async def test_a_plan_with_nothing_to_do(to, options):
    world = simulated_world(await ordinary())
    checked = await check_upgrade(world, RequestedVersion.parse(to), options)
    plan = plan_upgrade(checked)
    assert not plan.hops
    assert findings((await examine(world, plan)).check_results) <= findings(checked.check_results)


@pytest.mark.parametrize(
    ("start", "to", "options"),
    [
        pytest.param(FROM, NEXT, Options(selection=Selection(exclude=("w2",))), id="excluded worker"),
        pytest.param(NEXT, TWO_HOPS, Options(two_step=True), id="two steps"),
        pytest.param("v1.33.9", "v1.34.4", Options(), id="etcd first"),
    ],
)
async def test_plans_that_need_a_particular_cluster(start, to, options):
    await plan_and_compare(sample(3, 2, start), to, options)


@pytest.mark.slow
@pytest.mark.parametrize("options", [Options(), Options(one_restart=False)], ids=["one restart", "by kubeadm"])
@pytest.mark.parametrize("make", [ordinary, one_node, endpoint_on_a_control_plane, external_etcd])
async def test_a_rollback(make, options):
    operator = Operator(await make())
    await operator.apply(await operator.plan(PATCH))
    planned = await plan_rollback(operator.world(), options)
    await assert_judged_alike(operator.model, planned.plan, planned)


@pytest.mark.slow
async def test_a_plan_for_the_remaining_workers():
    operator = Operator(await ordinary())
    to, options = KINDS["minor"]
    await operator.apply(await operator.plan(to, replace(options, selection=Selection(exclude=("w1",)))))
    await plan_and_compare(operator.model, to, options)
