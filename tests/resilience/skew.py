"""Versions in a simulated cluster that do not go together: https://kubernetes.io/releases/version-skew-policy/."""

from collections.abc import Iterator

from kubectl_upgrade.model.cluster.kubeadm_config import behaves_as
from kubectl_upgrade.model.versions import APISERVERS_MAY_DIFFER, Version, image_version
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.node import Node


def too_far_apart(model: ModelCluster) -> Iterator[str]:
    """API servers of distant minors, and kubelets that are newer than an API server that they use. Since 1.33 a control
    plane's kubelet uses its own. What is on disk counts as well: it runs after the next reboot. An exchange of files
    that was cut off is undone before that.
    """
    servers = {node.name: apiserver_of(node) for node in model.control_planes}
    own = {node.name: _now_and_after_reboot(node) for node in model.control_planes}
    oldest, newest = min(servers.values()), max(servers.values())
    if newest.minors_above(oldest) > APISERVERS_MAY_DIFFER:
        yield f"API servers are too far apart: {oldest} and {newest}"
    for node in model.nodes.values():
        on_disk = node.unfinished.kubelet if node.unfinished is not None else node.packages["kubelet"]
        both = zip(
            ("running", "on disk"), (node.kubelet.version, on_disk), own.get(node.name, (oldest,) * 2), strict=True
        )
        for where, version, server in both:
            if version.minors_above(server) > 0:
                yield f"a kubelet is newer than its API server: {version} {where} on {node.name}, {server}"


def apiserver_of(node: Node) -> Version:
    """The version as which its API server behaves, now or after a reboot."""
    return min(_now_and_after_reboot(node))


def _now_and_after_reboot(node: Node) -> tuple[Version, Version]:
    """A reboot changes the kubelet of a control plane together with its API server."""
    static = node.static_pods["kube-apiserver"]
    on_disk, _, emulated = static.manifest if node.unfinished is None else node.unfinished.manifests["kube-apiserver"]
    now, later = image_version(static.image), image_version(on_disk)
    assert now is not None
    assert later is not None
    return behaves_as(now, static.emulated), behaves_as(later, emulated)
