"""The test pod has a baseline, and comes after the last change to its worker."""

from collections.abc import Iterator

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedPlan
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.traits import changes_software
from kubectl_upgrade.steps.try_pod import TakePodBaseline, TryPod


def tested_control_planes_have_a_baseline(resolved: ResolvedPlan) -> Iterator[Problem]:
    """try-pod skips a node that has no baseline, so the baseline must not leave out control planes that are tested."""
    if any(stage.control_planes and stage.stage.steps_of(TryPod) for stage in resolved.stages):
        for stage, index, step in resolved.steps(TakePodBaseline):
            if not step.control_planes:
                message = f"{TryPod.NAME} tests control planes, but {step.NAME} records no baseline on them"
                yield Problem(stage.at(index), message, "set controlPlanes: true")


def nothing_changes_after_the_test_pod(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A hop changes no software of a worker after its try-pod, so that what was tested returns to service."""
    for hop in resolved.hops:
        tested: set[str] = set()
        for stage in hop.stages:
            names = {worker.name for worker in stage.workers}
            for index, step in stage.steps(Step):
                if isinstance(step, TryPod):
                    tested |= names
                elif changes_software(step) and names & tested:
                    message = f"{step.NAME} changes {min(names & tested)} after its test pod"
                    yield Problem(stage.at(index), message, f"move it before {TryPod.NAME}")
