"""Feature gates: a plan cannot turn a feature on or off by dropping its gate."""

from collections.abc import Iterator

from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.invariants.resolved_plan import ResolvedPlan
from kubectl_upgrade.rules.gates import permanent_gates
from kubectl_upgrade.steps.components.flags import ReplaceFlags
from kubectl_upgrade.steps.components.kubeadm import KeepSettings


def only_permanent_gates_are_dropped(resolved: ResolvedPlan) -> Iterator[Problem]:
    """A hop drops only gates that its version no longer has, and only with the value that became permanent."""
    for hop in resolved.hops:
        for stage in hop.stages:
            dropped = [(index, gate) for index, step in stage.steps(ReplaceFlags) for gate in step.gates]
            # the files on a node belong to components that share the kubelet's gates
            dropped += [(i, f"kubelet/{gate}") for i, step in stage.steps(KeepSettings) for gate in step.dropped_gates]
            for index, gate in dropped:
                component, _, setting = gate.partition("/")
                if all(
                    permanent.setting != setting
                    for permanent in permanent_gates(component, Version(0, 0, 0), hop.hop.to)
                ):
                    yield Problem(
                        stage.at(index),
                        f"{setting} is not permanent in {hop.hop.to.line}, so dropping it may change a feature",
                        "remove it from this step",
                    )
