"""Recognises software that has to support the new version, such as network plugins, by its images."""

from typing import Any

from kubectl_upgrade.facts.add_ons import read_unmanaged_add_ons
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.journal_entry import events_of
from kubectl_upgrade.simulation.resources import objects
from kubectl_upgrade.simulation.resources.api_paths import DAEMON_SETS, DEPLOYMENTS
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world


async def _found(
    *workloads: tuple[str, str, str, str], labels: dict[str, str] | None = None
) -> journal_event.Neighbours:
    """What is found in a sample cluster with these workloads added."""
    model = sample(1, 1)
    for kind, space, name, image in workloads:
        obj: dict[str, Any] = objects.workload(kind, name, space, image, labels={"k8s-app": name})
        obj["metadata"]["labels"] = labels or {}
        model.store.add({"DaemonSet": DAEMON_SETS, "Deployment": DEPLOYMENTS}[kind], obj)
    return await read_unmanaged_add_ons(simulated_world(model).cluster)


async def test_kubeadms_own_add_ons_are_left_out() -> None:
    found = await _found()
    assert found.network == ("calico/node:v3.33.0 (DaemonSet kube-system/calico-node)",)
    assert (found.storage, found.cloud, found.kubeone) == ((), (), False)


async def test_container_runtimes_are_counted() -> None:
    (runtime,) = (await _found()).runtimes
    assert runtime.startswith("containerd ")
    assert runtime.endswith(" (2 nodes)")


def test_a_journal_of_an_earlier_release_has_no_runtimes() -> None:
    stored = {"event": "neighbours", "subject": "", "network": ["a"], "storage": [], "cloud": [], "kubeone": False}
    [event] = events_of([stored], journal_event.Neighbours)
    assert (event.network, event.runtimes) == (["a"], ())


async def test_every_known_program_is_named_with_its_version() -> None:
    found = await _found(
        ("DaemonSet", "kube-system", "cilium", "quay.io/cilium/cilium:v1.18.2@sha256:0"),
        ("DaemonSet", "csi", "rook-csi", "registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.14.0"),
        ("Deployment", "kube-system", "hcloud", "docker.io/hetznercloud/hcloud-cloud-controller-manager:v1.26.0"),
        labels={"kubeone.io/addon": "ccm"},
    )
    assert found.network[1:] == ("cilium/cilium:v1.18.2 (DaemonSet kube-system/cilium)",)
    assert found.storage == ("DaemonSet csi/rook-csi",)
    assert found.cloud == ("hetznercloud/hcloud-cloud-controller-manager:v1.26.0 (Deployment kube-system/hcloud)",)
    assert found.kubeone
