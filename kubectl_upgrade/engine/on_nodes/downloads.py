"""Download only the packages that a plan can use."""

from __future__ import annotations

from dataclasses import replace

from kubectl_upgrade.engine.on_nodes.step_call import StepCall, action_runner
from kubectl_upgrade.steps.binaries import FetchPackages
from kubectl_upgrade.steps.kubelet import RestartKubelet


async def fetch_packages(call: StepCall[FetchPackages]) -> None:
    """Run fetch-packages. Only restart-kubelet reinstalls the package of the running kubelet: the other steps that
    start a new kubelet keep the old binary instead.
    """
    options = () if call.run.plan.steps_of(RestartKubelet) else ("new-only",)
    async with action_runner(call) as (runner, action):
        await runner(replace(action, args=(*action.args, *options)))
