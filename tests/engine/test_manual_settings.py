"""Manual settings that a plan has not seen survive its run, or the run stops before it changes anything."""

from dataclasses import replace

import pytest
import yaml

from kubectl_upgrade.checks import blockers
from kubectl_upgrade.model.errors import PlanError, PreflightError
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_upgrade, plan_rollback, plan_upgrade
from kubectl_upgrade.planfile.plan import Waiver
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS, DEPLOYMENTS
from kubectl_upgrade.simulation.resources.objects import DNS_RESOURCES, KUBE_SYSTEM
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.scripts.kept_settings import give_dns_resources
from kubectl_upgrade.simulation.scripts.kubelet_config import shared_config
from kubectl_upgrade.steps.components.kubeadm import KeepSettings
from tests.support import golden
from tests.support.operator import Operator
from tests.support.rollback import BETWEEN, BY_KUBEADM, FROM, OPTIONS, TO, rollback_plan, upgraded

NO_TRIAL = replace(OPTIONS, trial=False)
RECONFIGURE = replace(OPTIONS, same_version=True, reconfigure=True)
MORE_MEMORY = DNS_RESOURCES | {"limits": {"memory": "1Gi"}}
MEMORY = "deployments/coredns/spec.template.spec.containers.coredns.resources.limits.memory"


def cluster(workers=2):
    return Operator(sample(1, workers, FROM, pods_per_worker=1))


def config_of(model, name):
    return yaml.safe_load(model.nodes[name].kubelet.former_settings or shared_config(model))


def edit(model, name, **fields):
    model.nodes[name].kubelet.former_settings = yaml.safe_dump(config_of(model, name) | fields)


def change_kubelet_config(model, **fields):
    """The nodes' files are older than this change."""
    for name in model.nodes:
        edit(model, name)
    config_map = model.store.find(CONFIG_MAPS, "kubelet-config", KUBE_SYSTEM)
    config_map["data"]["kubelet"] = yaml.safe_dump(yaml.safe_load(shared_config(model)) | fields)
    config_map["metadata"]["managedFields"] = [{"manager": "kubectl-edit", "time": "2026-01-01T00:00:00Z"}]


def waiving(check):
    return replace(OPTIONS, waivers=(Waiver(check=check, reason="reviewed", until="2026-02-01"),))


async def sampled_plan(operator, options=OPTIONS):
    target = RequestedVersion(Version.parse(BETWEEN))
    return plan_upgrade(await check_upgrade(operator.world(), target, options, probe_workers="sample"))


async def test_workers_outside_the_sample_keep_their_settings():
    operator = cluster(12)
    workers = [name for name in operator.model.nodes if name != "cp1"]
    for name in workers:
        edit(operator.model, name, maxPods=200)
    plan = await sampled_plan(operator)
    (keep,) = (stage for stage in plan.hops[0].stages if stage.steps_of(KeepSettings))
    assert len(keep.targets) < len(workers)
    await operator.apply(plan)
    assert {config_of(operator.model, name)["maxPods"] for name in workers} == {200}


@pytest.mark.slow
@pytest.mark.parametrize("options", [OPTIONS, RECONFIGURE], ids=["upgrade", "reconfiguration"])
async def test_workers_outside_the_sample_get_only_the_changes_that_the_plan_names(options):
    operator = cluster(12)
    model = operator.model
    change_kubelet_config(model, clusterDomain="new.example")
    plan = await sampled_plan(operator, options)
    assert {step.regenerated for step in plan.steps_of(KeepSettings)} == {("kubelet/clusterDomain",)}
    for name in model.nodes:
        edit(model, name, rotateCertificates=False)
    await operator.apply(plan)
    configs = [config_of(model, name) for name in model.nodes]
    assert {(config["clusterDomain"], config["rotateCertificates"]) for config in configs} == {("new.example", False)}


@pytest.mark.parametrize(
    "options",
    [OPTIONS, pytest.param(NO_TRIAL, marks=pytest.mark.slow), pytest.param(BY_KUBEADM, marks=pytest.mark.slow)],
    ids=["default", "no trial", "by kubeadm"],
)
async def test_edits_after_plan_are_kept(options):
    operator = cluster()
    model = operator.model
    plan = await operator.plan(TO, options)
    for name in ("cp1", "w2"):
        edit(model, name, maxPods=200)
    before = model.nodes["w2"].kubelet.former_settings
    await operator.apply(plan)
    assert [config_of(model, name).get("maxPods") for name in ("cp1", "w1", "w2")] == [200, None, 200]
    assert model.nodes["w2"].kubelet.backup == before


@pytest.mark.slow
async def test_a_change_of_kubelet_config_after_plan_overwrites_no_value():
    operator = cluster()
    plan = await operator.plan(TO)
    edit(operator.model, "w2", clusterDomain="own.example")
    change_kubelet_config(operator.model, maxPods=200)
    with golden.raises(PlanError, "kubelet/clusterDomain on w2"):
        await operator.apply(plan)
    edit(operator.model, "w2", clusterDomain="cluster.local")
    await operator.apply(plan)
    assert config_of(operator.model, "w2")["maxPods"] == 200


@pytest.mark.slow
async def test_a_plan_that_only_warns_of_a_change_of_kubelet_config_rolls_it_out():
    """Without keep-settings, the plan has no `regenerated` fields."""
    operator = cluster()
    change_kubelet_config(operator.model, clusterDomain="new.example")
    plan = await operator.plan(TO)
    (hop,) = plan.hops
    stages = tuple(stage for stage in hop.stages if not stage.steps_of(KeepSettings))
    await operator.apply(replace(plan, hops=(replace(hop, stages=stages),)))
    assert {config_of(operator.model, name)["clusterDomain"] for name in operator.model.nodes} == {"new.example"}


async def test_without_a_trial_an_edit_of_coredns_after_plan_makes_the_plan_stale():
    operator = cluster(1)
    plan = await operator.plan(TO, NO_TRIAL)
    give_dns_resources(operator.model, MORE_MEMORY)
    with golden.raises(PlanError, MEMORY):
        await operator.apply(plan)


@pytest.mark.slow
@pytest.mark.parametrize("options", [OPTIONS, BY_KUBEADM], ids=["one restart", "by kubeadm"])
async def test_a_rollback_keeps_edits_from_before_and_after_its_plan(options):
    operator, _, _ = await upgraded(1, 1)
    for name in ("cp1", "w1"):
        edit(operator.model, name, maxPods=200)
    plan = await rollback_plan(operator, options=options)
    for name in ("cp1", "w1"):
        edit(operator.model, name, podPidsLimit=4096)
    await operator.apply(plan)
    for name in ("cp1", "w1"):
        assert config_of(operator.model, name).items() >= {"maxPods": 200, "podPidsLimit": 4096}.items()


async def test_a_rollback_blocks_on_a_later_edit_of_coredns():
    operator, _, _ = await upgraded(1, 1)
    give_dns_resources(operator.model, MORE_MEMORY)
    (blocker,) = blockers((await plan_rollback(operator.world(), OPTIONS)).check_results)
    golden.check(str(blocker), "changed-since-upgrade", "limits.memory")
    plan = await rollback_plan(operator, options=waiving("changed-since-upgrade"))
    assert plan.covered_losses == {"changed-since-upgrade": {MEMORY}}


@pytest.mark.slow
async def test_an_edit_of_coredns_that_the_backup_has_does_not_block_a_rollback():
    operator = cluster(1)
    give_dns_resources(operator.model, MORE_MEMORY)
    await operator.apply(await operator.plan(TO))
    await operator.apply(await rollback_plan(operator))
    coredns = operator.model.store.find(DEPLOYMENTS, "coredns", KUBE_SYSTEM)
    assert coredns["spec"]["template"]["spec"]["containers"][0]["resources"] == MORE_MEMORY


async def test_a_manifest_that_conflicts_with_kubeadm_config_blocks_an_upgrade():
    operator = cluster(1)
    model = operator.model
    model.configuration.extra_args["kube-apiserver"] = {"audit-log-maxage": "30"}
    model.publish_configuration()
    server = model.nodes["cp1"].static_pods["kube-apiserver"]
    server.by_hand, server.not_yet = ["--audit-log-maxage=365"], ["--audit-log-maxage=30"]
    plan = await operator.plan(TO)
    (entry,) = (entry for entry in plan.preflight if entry.result == "blocker")
    golden.check([entry.message, entry.fix, *entry.diff], "extraArgs", "--reconfigure", "365")
    with pytest.raises(PreflightError, match="manifests-as-rendered"):
        await operator.apply(plan)
    waived = await operator.plan(TO, waiving("manifests-as-rendered"))
    assert waived.covered_losses == {"manifests-as-rendered": {"cp1: kube-apiserver/--audit-log-maxage"}}
    listed = (await operator.plan("", RECONFIGURE)).preflight
    assert [entry.result for entry in listed if "- --audit-log-maxage: 365" in entry.diff] == ["info"]
