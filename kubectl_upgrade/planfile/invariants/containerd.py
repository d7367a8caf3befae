"""A plan installs one version of containerd, which it has downloaded before."""

from collections.abc import Iterator

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedPlan
from kubectl_upgrade.steps.maintenance.containerd import ContainerdStep, FetchContainerd, InstallContainerd
from kubectl_upgrade.steps.maintenance.operating_system import WaitMachine

_VERSIONED: tuple[type[ContainerdStep | WaitMachine], ...] = (ContainerdStep, WaitMachine)


def containerd_has_one_version(resolved: ResolvedPlan) -> Iterator[Problem]:
    """All steps name the same version of containerd, so the version that is tested is the one that is installed."""
    first = None
    for stage, index, step in resolved.steps(*_VERSIONED):
        first = first or step.containerd
        if step.containerd not in {None, first}:
            message = f"{step.NAME} names containerd {step.containerd}, but an earlier step names {first}"
            yield Problem(stage.at(index), message, "use one version in the whole plan")


def containerd_steps_are_in_order(resolved: ResolvedPlan) -> Iterator[Problem]:
    """On each node, fetch-containerd is the first step for containerd, and install-containerd is the last."""
    fetched: set[str] = set()
    installed: set[str] = set()
    for stage, index, step in resolved.steps(ContainerdStep):
        names = {target.name for target in stage.targets}
        if names & installed:
            message = f"{step.NAME} runs on {min(names & installed)} after containerd was installed there"
            yield Problem(stage.at(index), message, f"remove it, or move it before {InstallContainerd.NAME}")
        elif isinstance(step, FetchContainerd):
            fetched |= names
        elif names - fetched:
            message = f"{step.NAME} runs on {min(names - fetched)}, but no earlier step downloads containerd there"
            yield Problem(stage.at(index), message, f"add {FetchContainerd.NAME} to an earlier stage")
        if isinstance(step, InstallContainerd):
            installed |= names
