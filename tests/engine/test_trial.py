"""`plan` starts the new programs on every node before anything changes."""

from __future__ import annotations

import pytest

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps.binaries import TryControlPlane, TryKubelet
from tests.support import golden
from tests.support.operator import Operator, when_stage_begins

OPTIONS = Options(trial=True, availability_probe=False)


@pytest.mark.parametrize("trial", [True, False])
async def test_only_a_plan_with_trial_has_trial_steps(trial):
    options = Options(trial=trial)
    plan = await Operator(sample(1, 1)).plan(options=options)
    steps = [step.NAME for stage in plan.hops[0].stages for step in stage.steps_of(TryKubelet, TryControlPlane)]
    assert steps == (["try-kubelet", "try-control-plane"] if trial else [])


async def test_every_control_plane_tries_before_the_first_is_touched():
    operator = Operator(sample(3, 1))
    await operator.apply(await operator.plan(options=OPTIONS))
    actions = [(record.action, record.node) for record in operator.model.trace]
    first_change = actions.index(("apt-install-kubeadm", "cp1"))
    tried = {node for action, node in actions[:first_change] if action == "try-control-plane"}
    assert tried == {"cp1", "cp2", "cp3"}


async def test_a_kubelet_that_would_not_start_stops_the_run_before_any_change():
    model = sample(1, 1)
    operator = Operator(model)
    plan = await operator.plan(options=OPTIONS)
    when_stage_begins(operator, "prepare", lambda: setattr(model.nodes["w1"], "cgroup", "v1"))
    with golden.raises(StepError):
        await operator.apply(plan)
    assert "apt-install-kubeadm" not in {record.action for record in model.trace}
