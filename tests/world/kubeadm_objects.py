"""Objects that make a real API server look like a kubeadm cluster with Machines."""

from collections.abc import Iterator
from itertools import product

from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.resources.api_paths import CONFIG_MAPS, DAEMON_SETS, DEPLOYMENTS, MACHINE_KINDS, NODES
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Json

VERSIONS = {"cluster.x-k8s.io": "v1beta2", "cluster.k8s.io": "v1alpha1"}
CLUSTERS = "/apis/cluster.x-k8s.io/v1beta2/namespaces/kube-system/clusters"
CLUSTER: Json = {
    "apiVersion": "cluster.x-k8s.io/v1beta2",
    "kind": "Cluster",
    "metadata": {"name": "prod", "namespace": "kube-system"},
    "spec": {"topology": {"version": "v1.34.4", "workers": {"machinePools": [{"name": "mp-0"}]}}},
}


def objects() -> Iterator[tuple[str, Json]]:
    """Paths and objects to create: Nodes, kubeadm's objects in kube-system, and requests for serving certificates."""

    async def read() -> list[tuple[str, Json]]:
        api = simulated_world(sample(1, 1)).cluster
        return [(path, obj) for path in (NODES, CONFIG_MAPS, DAEMON_SETS, DEPLOYMENTS) for obj in await api.list(path)]

    for path, obj in loop.run(read()):
        about = obj["metadata"]
        space = about.get("namespace", "")
        if space not in {"", "kube-system"}:
            continue
        if about["name"] == "kubelet-config":
            obj["data"]["kubelet"] += "serverTLSBootstrap: true\n"
        group, _, resource = path.rpartition("/")
        # the server sets the other metadata
        kept = {key: about[key] for key in ("name", "namespace", "labels") if key in about}
        yield f"{group}/namespaces/{space}/{resource}" if space else path, {**obj, "metadata": kept}


def machine_apis() -> Iterator[tuple[str, Json]]:
    """CRDs of Cluster API and machine-controller that accept any content."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    for (group, version), (plural, kind) in product(VERSIONS.items(), MACHINE_KINDS.items()):
        name = f"{plural}.{group}"
        spec = {
            "group": group,
            "scope": "Namespaced",
            "names": {"plural": plural, "kind": kind},
            "versions": [{"name": version, "served": True, "storage": True, "schema": schema}],
        }
        yield (
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
            {
                "apiVersion": "apiextensions.k8s.io/v1",
                "kind": "CustomResourceDefinition",
                "metadata": {"name": name, "annotations": {"api-approved.kubernetes.io": "unapproved, for a test"}},
                "spec": spec,
            },
        )
