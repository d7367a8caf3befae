"""The cluster autoscaler of a simulated cluster."""

from kubectl_upgrade.simulation.controllers.node_events import record_node_event
from kubectl_upgrade.simulation.controllers.restarts import leave


def scale_down(model, name):
    """Announce the removal of a worker, evict its pods, and delete it."""
    node = model.nodes[name]
    record_node_event(model, name, "ScaleDown")
    model.node_object(node)["spec"]["unschedulable"] = True
    for pod in model.store.pods_on(name):
        if any(owner["kind"] != "DaemonSet" for owner in pod["metadata"].get("ownerReferences", ())):
            model.workloads.end(pod)
    model.later(3, lambda: name in model.nodes and leave(model, node))
