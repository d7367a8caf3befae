"""An upgrade keeps manual edits of manifests, and they do not stand in the way of its rollback."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import blockers
from kubectl_upgrade.model.errors import PlanError, PreflightError
from kubectl_upgrade.operations.plan import plan_rollback
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.steps.components.kubeadm import KeepSettings
from tests.support import golden
from tests.support.operator import Operator
from tests.support.rollback import BY_KUBEADM, FROM, OPTIONS, TO


@pytest.mark.slow
@pytest.mark.parametrize("options", [OPTIONS, BY_KUBEADM], ids=["one restart", "by kubeadm"])
async def test_edits_are_kept_unless_the_target_refuses_them(options):
    operator = Operator(sample(1, 1, version=FROM))
    manager = operator.model.control_planes[0].static_pods["kube-controller-manager"]
    manager.by_hand = ["--v=4", "--concurrent-service-syncs=2"]
    await operator.apply(await operator.plan(TO, options))
    assert manager.by_hand == ["--v=4"]

    async def rollback_blockers():
        return blockers((await plan_rollback(simulated_world(operator.model, operator.folder), options)).check_results)

    assert await rollback_blockers() == ()
    manager.by_hand = ["--v=5"]
    (blocker,) = await rollback_blockers()
    golden.check(str(blocker), "--v")


ENCRYPTION = "--encryption-provider-config=/etc/kubernetes/pki/encryption.yaml"


def encrypted():
    operator = Operator(sample(1, 1, version="v1.34.4"))
    operator.model.control_planes[0].static_pods["kube-apiserver"].by_hand = [ENCRYPTION]
    return operator


def encryption_results(plan):
    return [entry.result for entry in plan.preflight if entry.check == "stored-data-readable"]


@pytest.mark.slow
@pytest.mark.parametrize("options", [OPTIONS, BY_KUBEADM], ids=["one restart", "by kubeadm"])
async def test_encryption_that_only_the_manifest_sets_needs_no_waiver(options):
    operator = encrypted()
    plan = load_checked(write(await operator.plan("v1.36.3", options)).encode(), "p.yaml")
    assert encryption_results(plan) == ["warn"]
    await operator.apply(plan)
    assert operator.model.control_planes[0].static_pods["kube-apiserver"].by_hand == [ENCRYPTION]


async def test_no_edit_of_the_plan_drops_encryption():
    operator = encrypted()
    plan = await operator.plan("v1.36.3")
    first, last = plan.hops
    stages = tuple(stage for stage in last.stages if not stage.steps_of(KeepSettings))
    plan = replace(plan, hops=(first, replace(last, stages=stages)))
    with pytest.raises(PlanError, match="--encryption-provider-config"):
        load_checked(write(plan).encode(), "p.yaml")
    with pytest.raises(PreflightError, match="stored-data-readable"):
        await operator.apply(replace(plan, control_planes=(replace(plan.control_planes[0], storage_settings=()),)))


async def test_a_reconfiguration_would_drop_encryption_and_is_blocked():
    plan = await encrypted().plan("", replace(OPTIONS, same_version=True, reconfigure=True))
    assert encryption_results(plan) == ["blocker"]
