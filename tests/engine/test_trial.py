"""`plan` starts the new programs on every node before anything changes."""

from dataclasses import replace
from datetime import timedelta

import pytest

from kubectl_upgrade.engine.handlers.read_once import ObjectsRead
from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.operations.prepare import Preparation
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.faults import Fault
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.steps.base import Action
from kubectl_upgrade.steps.software.binaries import TryControlPlane, TryKubelet
from tests.support import golden
from tests.support.operator import Operator, assert_upgraded, when_stage_begins

OPTIONS = Options(trial=True, availability_probe=False)


@pytest.mark.parametrize("trial", [True, False])
async def test_only_a_plan_with_trial_has_trial_steps(trial):
    options = Options(trial=trial)
    plan = await Operator(sample(1, 1)).plan(options=options)
    steps = [step.NAME for stage in plan.hops[0].stages for step in stage.steps_of(TryKubelet, TryControlPlane)]
    assert steps == (["try-kubelet", "try-control-plane"] if trial else [])


@pytest.mark.slow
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


def proofs(model):
    """For each trial of a control plane, in order: whether it was told what another one has read."""
    trials = [record for record in model.trace if record.action == "try-control-plane"]
    return [any(word.startswith("read-elsewhere=") for word in record.args) for record in trials]


@pytest.mark.slow
async def test_later_trials_get_the_proof_of_the_first():
    operator = Operator(sample(3, 1))
    await operator.apply(await operator.plan(options=OPTIONS))
    assert proofs(operator.model) == [False, True, True]


@pytest.mark.repeated
@pytest.mark.parametrize(("days", "edited", "repeats"), [(6, False, False), (8, False, True), (0, True, True)])
async def test_apply_repeats_the_trial_of_prepare_only_if_that_is_old_or_a_setting_has_changed(days, edited, repeats):
    operator = Operator(sample(1, 1))
    plan = await operator.plan(options=OPTIONS)
    await Preparation(world=operator.world(), plan=plan, watch=lambda _: None, stop=Stop()).prepare()
    operator.model.epoch += timedelta(days=days)
    if edited:
        operator.model.nodes["cp1"].static_pods["kube-scheduler"].manifest_hash = f"sha256:{'0' * 64}"
        plan = await operator.plan(options=OPTIONS)
    await operator.apply(plan)
    _, second = (record for record in operator.model.trace if record.action == "try-control-plane")
    assert ("same settings" not in second.output, second.duration > 5) == (repeats, repeats)


@pytest.mark.slow
async def test_a_skipped_trial_proves_nothing():
    operator = Operator(sample(3, 1))
    plan = await operator.plan(options=OPTIONS)
    first = next(stage for stage in plan.hops[0].stages if stage.stage == "trial").targets[0]
    operator.model.nodes[first].why_no_trial = "ctr is not installed"
    await operator.apply(plan)
    assert proofs(operator.model) == [False, False, True]


def test_a_proof_counts_only_for_the_same_trial_and_only_if_it_is_well_formed():
    step, action = TryControlPlane(version=Version.parse("v1.37.3")), Action("try-control-plane", ("v1.37.3",), 1)
    read = ObjectsRead()
    read.remember(step, "objects-read 0123456789abcdef:7:0:99:1 may-lose=secrets.core")
    assert read.with_proof(step, action) == action
    read.remember(step, "objects-read 0123456789abcdef:7:0:99:1")
    assert read.with_proof(step, action).args == ("v1.37.3", "read-elsewhere=0123456789abcdef:7:0:99:1")
    assert read.with_proof(replace(step, emulated="v1.36"), action) == action


async def test_a_takeover_without_the_api_accepts_a_trial_that_has_a_proof():
    operator = Operator(sample(3, 1))
    plan = await operator.plan(options=OPTIONS)
    operator.model.faults.add(Fault(kind="action-fails", node="cp2", action="try-control-plane", moment=""))
    with pytest.raises(StepError):
        await operator.apply(plan)
    assert proofs(operator.model) == [False, True]
    run = await operator.run_id()
    operator.model.api_cut_until = operator.model.now + 200
    await operator.successor().apply(plan, take_over=run[:8])
    assert_upgraded(operator.model)
