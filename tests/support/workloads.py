"""Jobs, StatefulSets and pods without a built-in controller, in the namespace `shop` of a simulated cluster."""

import asyncio
from dataclasses import replace
from datetime import timedelta

from kubectl_upgrade.simulation.controllers.jobs_and_stateful_sets import start_member
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import JOBS, PODS, STATEFUL_SETS, VOLUMES
from kubectl_upgrade.steps.draining.drain import DrainNode
from tests.support.health_gate import pods_of

DO_NOT_EVICT = {"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}


def pinned(node):
    """The fields of a pod's spec that keep it on this node, as a local volume would."""
    return {"nodeSelector": {"kubernetes.io/hostname": node}}


def local_volume(model, name, node):
    """Add a bound local PersistentVolume. Returns the fields of a pod's spec that mount it."""
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
    spec = {
        "local": {"path": f"/srv/{name}"},
        "claimRef": {"kind": "PersistentVolumeClaim", "namespace": "shop", "name": name},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
    }
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}
    model.store.add(VOLUMES, volume | {"status": {"phase": "Bound"}})
    return {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]}


def near(app, key="kubernetes.io/hostname"):
    """The fields of a pod's spec that require a pod of this app in the same topology domain."""
    selector = {"matchExpressions": [{"key": "k8s-app", "operator": "In", "values": [app]}]}
    terms = [{"labelSelector": selector, "topologyKey": key}]
    return {"affinity": {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}}


def remove_taints(model, node):
    model.node_object(model.nodes[node])["spec"]["taints"] = []


def add_provider_ids(model):
    """As in a cloud, where an autoscaler may add nodes."""
    for node in model.nodes.values():
        model.node_object(node)["spec"]["providerID"] = f"cloud:///{node.name}"


def _add(model, kind, name, pod, spec):
    made = objects.workload(kind, name, "shop", f"example.org/{name}:1", labels={"k8s-app": name})
    made["spec"] |= spec
    made["spec"]["template"]["spec"] |= pod or {}
    return model.store.add(JOBS if kind == "Job" else STATEFUL_SETS, made)


def add_job(model, name, *nodes, seconds=None, **spec):
    """A Job with a pod on each of these nodes. The pods succeed after `seconds`."""
    job = _add(model, "Job", name, {"restartPolicy": "Never"}, spec)
    for node in nodes:
        succeed_after(model, model.workloads.start(job, node, at_once=True), seconds)
    return job


def has_failed(job):
    return any(one["type"] == "Failed" for one in job["status"].get("conditions", ()))


def add_stateful_set(model, name, *nodes, pod=None, **spec):
    """A StatefulSet with a Ready pod on each of these nodes."""
    made = _add(model, "StatefulSet", name, pod, {"replicas": len(nodes), **spec})
    for ordinal, node in enumerate(nodes):
        start_member(model, made, ordinal, node)
    return made


def add_pod(model, name, node, *, owner=None, seconds=None, **spec):
    """A Ready pod without a controller, or of a custom resource: `owner` is its (apiVersion, kind)."""
    owner = owner and {"apiVersion": owner[0], "kind": owner[1], "metadata": {"name": name}}
    pod = objects.pod(name, "shop", f"example.org/{name}:1", labels={"k8s-app": name}, owner=owner, node=node)
    pod["spec"] |= spec
    if model.now:  # those that a test begins with are older than the simulation
        pod["metadata"]["creationTimestamp"] = f"{model.epoch + timedelta(seconds=model.now):%Y-%m-%dT%H:%M:%SZ}"
    objects.set_running(model.store.add(PODS, pod), running=True)
    succeed_after(model, pod, seconds)
    return pod


def add_replica(model, app, name, node, *, owner, **spec):
    """One of several pods of the custom resource `app`."""
    pod = add_pod(model, name, node, owner=owner, **spec)
    pod["metadata"]["labels"]["k8s-app"] = pod["metadata"]["ownerReferences"][0]["name"] = app
    return pod


def succeed_after(model, pod, seconds):
    def succeed():
        if not was_evicted(pod):
            pod["status"] = {"phase": "Succeeded"}

    if seconds is not None:
        model.later(seconds, succeed)


def was_evicted(pod):
    return "deletionTimestamp" in pod["metadata"]


def ready(model, app):
    return sum(map(objects.is_ready, pods_of(model, app)))


async def fewest_ready(model, apps, work):
    """The fewest Ready replicas that one of these workloads had while the work ran."""
    task, fewest = asyncio.ensure_future(work), 99
    while not task.done():
        fewest = min(fewest, *(ready(model, app) for app in apps))
        await asyncio.sleep(0.5)
    await task
    return fewest


def with_drains(plan, **changes):
    """The plan with these fields in all its drains."""
    return with_steps(plan, DrainNode, **changes)


def with_steps(plan, kind, **changes):
    """The plan with these fields in all its steps of this class."""

    def step(planned):
        matches = isinstance(planned.step, kind)
        return replace(planned, step=replace(planned.step, **changes)) if matches else planned

    def stages(hop):
        return tuple(replace(stage, steps=tuple(map(step, stage.steps))) for stage in hop.stages)

    return replace(plan, hops=tuple(replace(hop, stages=stages(hop)) for hop in plan.hops))


def as_released(plan):
    """The plan with the drains and waivers that earlier releases planned."""
    plan = replace(plan, waivers=tuple(replace(waiver, covers="all") for waiver in plan.waivers))
    if any(waiver.check == "unmanaged-pods" for waiver in plan.waivers):
        plan = with_drains(plan, unmanaged_pods="delete")
    return with_drains(plan, unfinished_work="evict", keep_majority=False, failed_surge="stop", max_timeout_seconds=900)


def findings_in(plan, check):
    """`RESULT: MESSAGE` of each finding of this check."""
    return [f"{entry.result}: {entry.message}" for entry in plan.preflight if entry.check == check]
