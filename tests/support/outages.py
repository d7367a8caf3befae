"""Kubelets that date the Ready condition, and a judge that measures outages from outside a simulated cluster."""

import asyncio
import json
from collections import Counter
from contextlib import asynccontextmanager

from kubectl_upgrade.report.formats.as_json import json_of
from kubectl_upgrade.report.run_report import run_report_of
from kubectl_upgrade.simulation.resources.api_paths import PODS
from tests.support.apps import timestamp
from tests.support.workloads import add_replica, pinned, was_evicted

_TICK = 0.25


def set_ready(model, pod, *, ready):
    """Report the pod's Ready condition with the time on its node."""
    ahead = model.nodes[pod["spec"]["nodeName"]].health.clock_ahead
    condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": timestamp(model, -ahead)}
    pod["status"] = {**pod["status"], "conditions": [condition]}


def is_serving(pod):
    """The condition `ready` of its endpoint, which is false once the pod is being deleted."""
    conditions = pod["status"].get("conditions", ())
    is_ready = any((condition["type"], condition["status"]) == ("Ready", "True") for condition in conditions)
    return is_ready and "deletionTimestamp" not in pod["metadata"]


def date_conditions(model):
    """From now on, kubelets say when a pod has become Ready."""
    run_pod = model.workloads.run_pod

    def date(pod):
        if is_serving(pod):
            set_ready(model, pod, ready=True)

    def run_and_date(pod):
        run_pod(pod)
        date(pod)

    model.workloads.run_pod = run_and_date
    for pod in model.store.within(PODS):
        date(pod)


def restart_container(model, pod, seconds):
    """The container exits now, and is Ready again after so many seconds."""
    (container,) = pod["status"]["containerStatuses"]
    last = {"terminated": {"startedAt": timestamp(model, 3600), "finishedAt": timestamp(model), "exitCode": 1}}
    restarted = {**container, "restartCount": container.get("restartCount", 0) + 1, "lastState": last}
    pod["status"] = {**pod["status"], "containerStatuses": [restarted]}
    lose_readiness(model, pod, seconds)


def lose_readiness(model, pod, seconds):
    set_ready(model, pod, ready=False)
    model.later(seconds, lambda: set_ready(model, pod, ready=True))


def add_virtual_machine(model, name, node, *, restart_seconds=20):
    """A KubeVirt machine that cannot leave its node. After an eviction, it starts again once the node is uncordoned."""
    pods = []

    def start():
        owner, launcher = ("kubevirt.io/v1", "VirtualMachineInstance"), f"virt-launcher-{name}-{len(pods)}"
        pods.append(add_replica(model, name, launcher, node, owner=owner, restartPolicy="Never", **pinned(node)))
        set_ready(model, pods[-1], ready=True)

    async def control():
        while True:
            await asyncio.sleep(1)
            if was_evicted(pods[-1]) and not model.node_object(model.nodes[node])["spec"].get("unschedulable"):
                await asyncio.sleep(restart_seconds)
                start()

    start()
    if restart_seconds is not None:
        model.spawn(control())


@asynccontextmanager
async def measuring_outages(model, *down_already):
    """Yields the seconds for which each application's Service had no endpoint, by `namespace/label`."""
    down = Counter()

    def served():
        pods = (pod["metadata"] for pod in model.store.within(PODS) if is_serving(pod))
        return {f"{pod['namespace']}/{pod['labels']['k8s-app']}" for pod in pods if "k8s-app" in pod["labels"]}

    async def sample(services):
        while True:
            down.update(dict.fromkeys(services - served(), _TICK))
            await asyncio.sleep(_TICK)

    task = asyncio.ensure_future(sample(served() | set(down_already)))
    try:
        yield down
    finally:
        task.cancel()


def stored_report(operator):
    """The report of the operator's last run, from the state directory."""
    (runs,) = (operator.folder or operator.model.folder).runs.values()
    return run_report_of(runs[-1].run, [json.loads(entry) for entry in runs[-1].entries])


def report_data(operator):
    """What `report -o json` prints."""
    return json.loads(json_of(stored_report(operator)))


def reported_outages(operator):
    return {workload["name"]: workload["seconds"] for workload in report_data(operator)["downtime"]}
