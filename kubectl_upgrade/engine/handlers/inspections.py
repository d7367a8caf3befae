"""Inspects a control plane before and after its changes, so that the report can compare the two."""

from datetime import UTC, datetime

from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.engine.remote.inspect import inspect
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.planfile.plan import Hop, Stage
from kubectl_upgrade.planfile.stages.targets import StageTarget, targets_of
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.components.kubeadm import KubeadmUpgrade
from kubectl_upgrade.steps.maintenance.renewal import Renewal
from kubectl_upgrade.steps.restart import OneRestart
from kubectl_upgrade.steps.targets import machine

# the steps that may replace a control plane's certificates or its etcd
INSPECTED_STEPS = OneRestart, KubeadmUpgrade


async def inspect_before(run: Run, hop: Hop, stage: Stage) -> None:
    """Inspect the control planes that the stage has yet to change, or that another client may have changed."""
    nodes = (target for target in targets_of(run.plan, hop, stage) if isinstance(target, ControlPlane))
    done = () if run.history.shared else run.history.targets_done
    left = [machine(node) for node in nodes if str(StageTarget(hop, stage, node)) not in done]
    await inspect(run.world.nodes, run.history, left)


async def inspect_after(call: StepCall[Step]) -> None:
    """Inspect a control plane in the last step of its stage, so that this prolongs no outage."""
    run, stage = call.run, call.stage_target.stage
    if isinstance(call.target, ControlPlane) and stage.steps_of(*INSPECTED_STEPS):
        for seen in await inspect(run.world.nodes, run.history, [machine(call.target)]):
            if seen.certificates and stage.steps_of(Renewal):
                expiry = datetime.fromtimestamp(min(seen.certificates.values()), UTC).date()
                run.note(f"{seen.subject}: its certificates are valid until {expiry}")
