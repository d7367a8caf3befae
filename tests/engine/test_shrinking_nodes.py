"""Kubelet settings that leave less capacity for pods are rolled out to drained nodes."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.host.configuration import KubeletSettings
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.stages.kubelet_restarts import drained_within_minor
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS
from kubectl_upgrade.simulation.resources.objects import KUBE_SYSTEM
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.draining.drain import DrainNode
from tests.support.operator import Operator, leftovers
from tests.support.output import lines_with
from tests.support.renewal import RECONFIGURE, planned, with_kubelet_setting

AT, PATCH = "v1.35.3", "v1.35.4"
RESERVED = "kubeReserved: {memory: 2Gi}"
ANY = RequestedVersion.parse("")


def draining(plan: Plan) -> list[str]:
    return [stage.stage for hop in plan.hops for stage in hop.stages if stage.steps_of(DrainNode)]


def reasons(plan: Plan) -> list[str]:
    return [entry.message for entry in plan.preflight if entry.check == "node-capacity"]


@pytest.mark.slow
async def test_a_reconfiguration_drains_and_says_why() -> None:
    operator = Operator(with_kubelet_setting(f"{RESERVED}\nmaxPods: 50", AT))
    plan = await planned(operator, RECONFIGURE)
    assert draining(plan) == ["control-planes", "workers"]
    assert drained_within_minor(plan) == operator.model.nodes.keys(), "apply checks the drains, too"
    (reason,) = reasons(plan)
    assert lines_with(reason, "not fit", "kubeReserved, maxPods")
    await operator.apply(plan)
    assert await leftovers(operator.model) == []


@pytest.mark.slow
async def test_a_patch_upgrade_drains_and_says_why() -> None:
    operator = Operator(with_kubelet_setting(RESERVED, AT))
    plan = await operator.plan(PATCH)
    assert draining(plan) == ["first-control-plane", "other-control-planes", "workers"]
    assert "kubeReserved" in reasons(plan)[0]
    await operator.apply(plan)


@pytest.mark.parametrize("options", [RECONFIGURE, Options()])
async def test_settings_that_leave_as_much_capacity_drain_nothing(options: Options) -> None:
    plan = await Operator(with_kubelet_setting("maxPods: 200", AT)).plan(PATCH, options)
    assert plan.hops
    assert draining(plan) == reasons(plan) == []


@pytest.mark.parametrize("options", [RECONFIGURE, Options()])
async def test_checks_get_the_pods_that_these_drains_evict(options: Options) -> None:
    checked = await check_upgrade(
        simulated_world(with_kubelet_setting(RESERVED, AT)), RequestedVersion.parse(PATCH), options
    )
    assert not isinstance(checked.facts.pods, Unknown)


async def test_only_stages_with_such_a_node_drain() -> None:
    model = with_kubelet_setting(RESERVED, AT)
    for node in model.control_planes:
        node.kubelet.former_settings = ""
    assert draining(await planned(Operator(model), RECONFIGURE)) == ["workers"]


async def test_a_setting_that_the_plan_keeps_drains_nothing() -> None:
    """The nodes' files are newer than kubelet-config."""
    model = with_kubelet_setting(RESERVED, AT)
    config = model.store.find(CONFIG_MAPS, "kubelet-config", KUBE_SYSTEM)
    assert config is not None
    del config["metadata"]["managedFields"]
    assert draining(await Operator(model).plan(PATCH)) == []


async def test_workers_are_drained_if_none_was_probed() -> None:
    world = simulated_world(with_kubelet_setting("maxPods: 200", AT))
    plan = plan_upgrade(await check_upgrade(world, ANY, RECONFIGURE, probe_workers="none"))
    assert draining(plan) == ["workers"]
    assert "settings are unknown" in reasons(plan)[0]


async def test_a_node_whose_new_settings_are_unknown_is_drained() -> None:
    checked = await check_upgrade(simulated_world(with_kubelet_setting("maxPods: 200", AT)), ANY, RECONFIGURE)
    host = checked.facts.hosts["w2"]
    assert isinstance(host, HostFacts)
    host = replace(host, kubelet_settings=KubeletSettings(differences=Unknown("no kubeadm"), runtime=""))
    facts = replace(checked.facts, hosts={**checked.facts.hosts, "w2": host})
    assert draining(plan_upgrade(replace(checked, facts=facts))) == ["workers"]
