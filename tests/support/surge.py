"""Deployments and options for drains with `--surge`."""

from dataclasses import replace

from kubectl_upgrade.planner.options import Maintenance, Selection
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import DEPLOYMENTS
from tests.support.drains import options

SURGE = options(surge=True, waivers=())
# the shortest plan that drains a node
REBOOT_W1 = replace(
    SURGE, same_version=True, maintenance=Maintenance(reboot="always"), selection=Selection(select=("w1",))
)


def add_deployment(model, name="cart", node="w1", pod=None, **spec):
    made = objects.workload("Deployment", name, "shop", f"example.org/{name}:1", labels={"k8s-app": name}, replicas=1)
    made["spec"] |= spec
    made["spec"]["template"]["spec"] |= pod or {}
    model.store.add(DEPLOYMENTS, made)
    model.workloads.start(model.workloads.replica_set(made), node, at_once=True)
    return made


def add(model, collection, name, spec):
    model.store.add(collection, {"metadata": {"name": name, "namespace": "shop"}, "spec": spec})
