"""Which kubelets the steps of a plan restart, and which nodes they drain."""

from collections import defaultdict

from kubectl_upgrade.model.cluster.kept_pods import KubeletRestart, KubeletRestarts
from kubectl_upgrade.model.cluster.nodes import needs_drain
from kubectl_upgrade.planfile.plan import Plan, Stage
from kubectl_upgrade.planfile.stages.targets import kubelet_versions, nodes_with, stages_of
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.steps.traits import restarts_kubelet


def kubelet_restarts(plan: Plan) -> KubeletRestarts:
    """Node → the restarts of its kubelet, in order. A reboot, and a restart of system services, also count."""
    running = kubelet_versions(plan)
    restarts = defaultdict[str, tuple[KubeletRestart, ...]](tuple)
    for hop, stage, targets in stages_of(plan):
        for step, is_drained in stage.steps_and_drain():
            if not step.RESTARTS & {"kubelet", "services", "machine"}:
                continue
            for name in (target.name for target in targets if target.name in running):
                after = hop.to if "kubelet" in step.CHANGES else running[name]
                restarts[name] += (KubeletRestart(running[name], after, is_drained),)
                running[name] = after
    return dict(restarts)


def restarts_under_pods(stage: Stage) -> tuple[Step, ...]:
    """The steps that restart the kubelet while its node is not drained."""
    return tuple(step for step, is_drained in stage.steps_and_drain() if restarts_kubelet(step) and not is_drained)


def drained_within_minor(plan: Plan) -> frozenset[str]:
    """The nodes that the plan drains although their kubelets keep their minor version."""
    kubelets, keeps_all = kubelet_versions(plan).items(), plan.is_maintenance
    staying = {name for name, kubelet in kubelets if keeps_all or not needs_drain(kubelet, plan.cluster.to)}
    return frozenset(staying & nodes_with(plan, DrainNode))
