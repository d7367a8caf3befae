"""An upgrade keeps manual edits of manifests, and they do not stand in the way of its rollback."""

from __future__ import annotations

import pytest

from kubectl_upgrade.checks import blockers
from kubectl_upgrade.planning import plan_rollback
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.operator import Operator
from tests.support.rollback import BY_KUBEADM, FROM, OPTIONS, TO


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
