"""Reads which images pods use and which nodes have them, for a cluster that may have no registry."""

from collections import defaultdict
from collections.abc import Collection, Iterable
from itertools import chain
from typing import NamedTuple

from kubectl_upgrade.facts.forbidden import unless_forbidden
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.pods.read import must_move
from kubectl_upgrade.facts.shapes import NodeImagesShape, PodImagesShape
from kubectl_upgrade.model.cluster.nodes import TagDigests
from kubectl_upgrade.model.host.packages import PodImage
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.world import Cluster, Json


class _Use(NamedTuple):
    image: str
    node: str
    always_pulled: bool
    of_kubeadm: bool
    moves: bool


async def read_pod_images(cluster: Cluster) -> Maybe[tuple[PodImage, ...]]:
    """The images of kubeadm's components, and of the pods that a drain evicts."""
    return await unless_forbidden(_read(cluster), "list pods in all namespaces")


async def _read(cluster: Cluster) -> tuple[PodImage, ...]:
    uses = await _read_uses(cluster, "/api/v1/pods")
    nodes = await _nodes_by_image(cluster, uses)
    kinds = {(use.image, use.always_pulled, use.of_kubeadm) for use in uses if use.moves or use.of_kubeadm}
    receivers = {node.name for node in await read_nodes(cluster) if not (node.windows or node.taints or node.cordoned)}
    missing = {image: tuple(sorted(receivers - nodes[_short_name(image)])) for image, _, _ in kinds}
    return tuple(
        PodImage(image=image, always_pulled=always, of_kubeadm=of_kubeadm, missing_on=missing[image])
        for image, always, of_kubeadm in sorted(kinds)
    )


async def read_nodes_with(cluster: Cluster, images: Collection[str], namespaces: Iterable[str]) -> dict[str, set[str]]:
    """Image → the nodes that list it, or that run it in one of these namespaces."""
    uses = [use for name in namespaces for use in await _read_uses(cluster, f"/api/v1/namespaces/{name}/pods")]
    nodes = await _nodes_by_image(cluster, uses)
    return {image: nodes[_short_name(image)] for image in images}


async def _read_uses(cluster: Cluster, path: str) -> set[_Use]:
    return set(chain.from_iterable(await cluster.list_mapped(path, _uses, shape=PodImagesShape)))


async def _nodes_by_image(cluster: Cluster, uses: Iterable[_Use]) -> defaultdict[str, set[str]]:
    """Map each image's short name to the nodes that list the image or run it."""
    nodes = defaultdict[str, set[str]](set)
    # by default, a Node lists only its 50 largest images
    for use in uses:
        nodes[_short_name(use.image)].add(use.node)
    for name, images in await cluster.list_mapped("/api/v1/nodes", _listed, shape=NodeImagesShape):
        for image in images:
            nodes[_short_name(image)].add(name)
    return nodes


async def read_tag_digests(cluster: Cluster, tags: Collection[str]) -> Maybe[TagDigests]:
    """Which image each node has under these tags."""
    wanted = {_short_name(tag) for tag in tags}

    def tagged(node: Json) -> list[tuple[str, str, frozenset[str]]]:
        found = []
        for names in (image.get("names") or () for image in node.get("status", {}).get("images") or ()):
            for tag in wanted.intersection(_short_name(name) for name in names if "@" not in name):
                digests = frozenset(name.partition("@")[2] for name in names if "@" in name)
                found.append((tag, node["metadata"]["name"], digests))
        return found

    listed = await unless_forbidden(cluster.list_mapped("/api/v1/nodes", tagged, shape=NodeImagesShape), "list nodes")
    if isinstance(listed, Unknown):
        return listed
    by_tag = defaultdict[str, dict[str, frozenset[str]]](dict)
    for tag, node, digests in chain.from_iterable(listed):
        by_tag[tag][node] = digests
    return {tag: by_tag[_short_name(tag)] for tag in tags}


def _uses(pod: Json) -> list[_Use] | None:
    if pod.get("status", {}).get("phase") != "Running":
        return None
    spec, labels = pod["spec"], pod["metadata"].get("labels") or {}
    has_label = labels.get("tier") == "control-plane" or labels.get("k8s-app") in {"kube-proxy", "kube-dns"}
    of_kubeadm = has_label and pod["metadata"]["namespace"] == "kube-system"
    return [
        _Use(
            container.get("image", ""),
            spec["nodeName"],
            container.get("imagePullPolicy") == "Always",
            of_kubeadm,
            must_move(pod),
        )
        for container in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ()))
    ]


def _listed(node: Json) -> tuple[str, list[str]]:
    images = node.get("status", {}).get("images") or ()
    return node["metadata"]["name"], [name for image in images for name in image.get("names") or ()]


def _short_name(image: str) -> str:
    """The image's name without the parts that a container runtime adds, or only its digest if it has one."""
    return image.rpartition("@")[2].removeprefix("docker.io/").removeprefix("library/").removesuffix(":latest")
