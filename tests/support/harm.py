"""Ways in which an upgrade damages the workers of a simulated cluster, and in which their pods start slowly."""

from kubectl_upgrade.engine.run_state.events import StepEnds
from kubectl_upgrade.simulation.controllers.jobs_and_stateful_sets import update_revision
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import (
    DEPLOYMENTS,
    NAMESPACES,
    POD_SETS,
    PODS,
    RESOURCE_SLICES,
    Location,
)
from tests.support.health_gate import crash, pods_of
from tests.support.workloads import add_pod, add_replica, add_stateful_set

POD_SET = ("core.strimzi.io/v1beta2", "StrimziPodSet")


def deploy(model, name, *nodes, space="shop", **spec):
    """A Deployment with a Ready pod on each of these nodes. The scheduler places those whose node is empty."""
    if model.store.find(NAMESPACES, space) is None:
        model.store.add(NAMESPACES, objects.namespace(space))
    labels = {"k8s-app": name}
    made = objects.workload("Deployment", name, space, f"example.org/{name}:1", labels=labels, replicas=len(nodes))
    made["spec"] |= spec
    owner = model.workloads.replica_set(model.store.add(DEPLOYMENTS, made))
    for node in nodes:
        model.workloads.start(owner, node, at_once=True)
    return made


def delete(model, collection, obj):
    metadata = obj["metadata"]
    if model.store.holds(collection, obj):
        model.store.delete(Location(collection, metadata.get("namespace", ""), metadata["name"]), metadata["uid"])


def start_slowly(model, seconds, probes=None):
    """Delay new pods by `seconds[app]`, and give them the container fields `probes[app]`."""
    run = model.workloads.run_pod

    def later(pod):
        app = pod["metadata"]["labels"].get("k8s-app")
        pod["spec"]["containers"][0] |= (probes or {}).get(app, {})
        model.later(seconds.get(app, 0), lambda: run(pod))

    model.workloads.run_pod = later


def after_new_kubelet(operator, action):
    """Call `action` with the name of each upgraded worker, too late for its test pod to notice."""

    def on_event(event):
        if isinstance(event, StepEnds) and event.id.step == "unmark-node" and event.id.target.startswith("w"):
            action(event.id.target)

    operator.on_event = on_event


def _node(model, name):
    return model.node_object(model.nodes[name])


# Each of the following prepares some workers, and returns the function that damages one of them.


def taint(model, _):
    pressure = {"key": "node.kubernetes.io/disk-pressure", "effect": "NoSchedule"}
    return lambda name: _node(model, name)["spec"].setdefault("taints", []).append(dict(pressure))


def pressure(model, _):
    condition = {"type": "DiskPressure", "status": "True", "reason": "KubeletHasDiskPressure"}
    return lambda name: _node(model, name).setdefault("status", {}).update(conditions=[condition])


def max_pods(model, _):
    return lambda name: setattr(model.nodes[name], "max_pods", 1)


def fewer_gpus(model, workers):
    for name in workers:
        _node(model, name)["status"] = {"allocatable": {"example.org/gpu": "8"}}
        container = pods_of(model, "log-agent", name)[0]["spec"]["containers"][0]
        container["resources"] = {"requests": {"example.org/gpu": "6"}}
    return lambda name: _node(model, name)["status"]["allocatable"].update({"example.org/gpu": "4"})


def hugepages(model, workers):
    for name in workers:
        _node(model, name)["status"] = {"allocatable": {"hugepages-2Mi": "1Gi"}}
    return lambda name: _node(model, name)["status"]["allocatable"].update({"hugepages-2Mi": "0"})


def label(model, workers):
    for name in workers:
        _node(model, name)["metadata"]["labels"]["example.org/storage"] = "fast"
        pods_of(model, "log-agent", name)[0]["spec"]["nodeSelector"] = {"example.org/storage": "fast"}
    return lambda name: _node(model, name)["metadata"]["labels"].pop("example.org/storage")


def dra_driver(model, workers, collection=RESOURCE_SLICES):
    spec = {"driver": "gpu.example.org", "devices": [{"name": "gpu-0"}]}
    slices = {
        name: model.store.add(collection, {"metadata": {"name": name}, "spec": {**spec, "nodeName": name}})
        for name in workers
    }
    return lambda name: delete(model, collection, slices[name])


def daemon_set(model, _):
    return lambda name: crash(model, "log-agent", name)


def virtual_machine(model, workers, restart_policy="Never"):
    """The restarted kubelet rejects the pod. This only happens without a drain."""
    owner = ("kubevirt.io/v1", "VirtualMachineInstance")
    pods = {name: add_pod(model, f"vm-{name}", name, owner=owner, restartPolicy=restart_policy) for name in workers}
    return lambda name: pods[name].update(status={"phase": "Failed", "reason": "NodeAffinity"})


def idle_operator(model, workers):
    """An operator does not recreate its pods, so the drain itself does the damage."""
    model.store.add(POD_SETS, {"metadata": {"name": "kafka", "namespace": "shop", "generation": 1}, "spec": {}})
    for name in workers:
        add_replica(model, "kafka", f"kafka-{name}", name, owner=POD_SET)
    return lambda _: None


def pending_template(model, workers):
    """A StatefulSet has a broken template that OnDelete has not rolled out, so the drain itself does the damage."""
    vault = add_stateful_set(model, "vault", *workers, updateStrategy={"type": "OnDelete"})
    vault["spec"]["template"]["spec"]["containers"][0]["image"] = "example.org/vault:2"
    run = model.workloads.run_pod

    def start(pod):
        broken = pod["metadata"]["labels"].get("controller-revision-hash") == update_revision(vault)
        (objects.set_crash_looping if broken and model.store.holds(PODS, pod) else run)(pod)

    model.workloads.run_pod = start
    return lambda _: None
