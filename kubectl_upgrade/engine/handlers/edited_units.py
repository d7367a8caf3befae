"""Stops before a package overwrites a manual edit of its systemd unit, unless the plan's waiver covers that edit.

The check changed-files cannot see an edit that is made during the run, or on a worker that it does not probe.
"""

from kubectl_upgrade.checks.packages.installed_packages import changed_files
from kubectl_upgrade.engine.handlers.step_call import StepCall
from kubectl_upgrade.facts.hosts.packages import changed_files_question
from kubectl_upgrade.facts.probe_hosts import probe_host
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.host.packaged_units import KEEP_EDITED_UNIT, Service, edited_units, lost_edit
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.package_families import BINARY
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.maintenance.containerd import ContainerdStep
from kubectl_upgrade.steps.targets import machine
from kubectl_upgrade.text.formatting import some_of


async def protect_kubelet_unit(call: StepCall[Step]) -> None:
    """Raise StepError if the packages of kubeadm or the kubelet would overwrite an edit that is not accepted."""
    if call.node.packages != BINARY.name:
        await _protect(call, "kubelet", changed_files_question())


async def protect_containerd_unit(call: StepCall[ContainerdStep]) -> None:
    """Raise StepError if the package of containerd would overwrite an edit that is not accepted."""
    await _protect(call, "containerd", changed_files_question(call.step.containerd))


async def _protect[S: Step](call: StepCall[S], service: Service, question: str) -> None:
    run, node, check = call.run, call.node, changed_files.name
    covered = run.plan.covered_losses.get(check)
    if covered is None and run.plan.waives(check):
        return  # this waiver has no limit
    if call.past.attempt(call.planned):
        return  # an earlier apply has passed this gate, and may have installed only a part of a package
    files = (await probe_host(run.world.nodes, machine(node), question)).changed_files
    if isinstance(files, Unknown):
        run.note(f"{node.name}: could not check whether {service}.service was modified: {files.reason}")
        return
    if units := [file for file in edited_units(files, service) if lost_edit(node.name, file) not in (covered or ())]:
        raise StepError(
            f"{node.name}: the new packages would overwrite manual changes in {some_of(units)}, and the plan does not "
            "accept that; they were not installed",
            f"to keep the changes, {KEEP_EDITED_UNIT}, then apply again. To lose them, run `kubectl upgrade-cp abort`, "
            f"and plan again with --probe-workers all and a waiver for {check}",
        )
