"""Crash and repair workloads of a simulated cluster."""

import pytest

from kubectl_upgrade.cli.terminal.summary import result_lines
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import PODS
from tests.support.operator import leftovers


def pods_of(model, app, node=""):
    found = (pod for pod in model.store.within(PODS) if pod["metadata"]["labels"].get("k8s-app") == app)
    return [pod for pod in found if node in {"", pod["spec"].get("nodeName")}]


def crash(model, app, node=""):
    """Let the pods crash-loop, and those that replace them."""
    if not node:
        model.workloads.crashing[app] = min(one.kubelet.version for one in model.nodes.values())
    for pod in pods_of(model, app, node):
        objects.set_crash_looping(pod)


def repair(model, app):
    model.workloads.crashing.pop(app, None)
    for pod in pods_of(model, app):
        objects.set_running(pod, running=True)


def place(model, app, choose):
    """Let `choose` name the node of each new pod of this workload."""
    start = model.workloads.start
    model.workloads.start = lambda owner, node="", **how: start(
        owner, choose() if owner["metadata"]["name"] == app else node, **how
    )


async def stop(operator, plan, take_over=""):
    with pytest.raises(StepError) as stopped:
        await operator.apply(plan, take_over)
    return stopped.value


async def finish(operator, plan, take_over=""):
    """Apply the plan to its end, and return the last lines of the summary, which do not mention the forecast."""
    history = await operator.apply(plan, take_over)
    assert await leftovers(operator.model) == []
    return "\n".join(result_lines(plan, history, rehearsal=True))
