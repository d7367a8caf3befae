"""Deployments of pause containers, by default in the namespace `default`."""

from bench.upgrade import workload
from tests.lab.until import until


def pause_image(lab):
    """The sandbox image, which every node already has."""
    return lab.run("cp1", "grep -om 1 'registry.k8s.io/pause:[0-9.]*' /etc/containerd/config.toml").out.strip()


def create_deployment(lab, name, replicas, *, container=None, pod=None, namespace="default", **spec):  # noqa: PLR0913
    """Create a Deployment whose pods have the label app=NAME, without waiting for them.

    `container`, `pod` and `spec` add fields to the container, the pod's spec and the Deployment's spec.
    """
    labels = {"app": name}
    containers = [{"name": "pause", "image": pause_image(lab), **(container or {})}]
    template = {"metadata": {"labels": labels}, "spec": {"containers": containers, **(pod or {})}}
    wanted = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template, **spec}
    path = f"/apis/apps/v1/namespaces/{namespace}/deployments"
    lab.api.must("POST", path, {"metadata": {"name": name}, "spec": wanted})


def await_available(lab, name, seconds=workload.LIMIT):
    until(name, seconds, lambda: workload.away(lab.api.get(f"{workload.DEPLOYMENTS}/{name}")))


def ready_replicas(lab, name):
    return lab.api.get(f"{workload.DEPLOYMENTS}/{name}")["status"].get("readyReplicas", 0)
