"""Tells the operator how to continue before a run reboots the machine that the client runs on."""

from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.targets import machine


async def announce_own_reboot(call: StepCall[RebootStep]) -> None:
    """Print how to continue if this step reboots the client's own machine. Afterwards, the terminal may be gone."""
    run, node = call.run, machine(call.node)
    if run.world.runs_on(node) and str(call.id) not in run.history.steps_open:
        run.note(f"{node.name} is this machine. If it reboots now, log in again and run the same command to continue")
