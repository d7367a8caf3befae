"""Checks for a plan that uploads a downloads directory, because its cluster may have no registry."""

import re
from collections import defaultdict
from collections.abc import Iterator
from fnmatch import fnmatchcase

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering_nodes, finding_on
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.download_index import DOWNLOAD_AGAIN, DownloadIndex
from kubectl_upgrade.model.host.kubelet_config import PULL_ALLOWLIST, PULL_POLICY, Setting
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.rules import is_worker_image, needed_images
from kubectl_upgrade.text.formatting import some_of

# minor version of containerd 1 → its first patch release that notices a pin on an existing image
_PINS_SINCE = {6: 25, 7: 10}


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("downloads", "kubeadm_config", "nodes"),
    partly_mandatory=True,
    all_nodes=True,
    only_if=("planning", "uploads"),
)
def downloads_directory(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The downloads directory has the images of every node, and every node that needs them can receive them.

    kubeadm upgrades kube-proxy on all nodes at once. A node without the new image would lose its kube-proxy, so
    excluded workers and the nodes of Machines block the plan. Images can be imported only into containerd. Its releases
    before 1.6.25 and 1.7.10 ignore the pin that protects an image from the kubelet's garbage collection.
    """
    if facts.downloads is None:
        return
    if not context.control_planes_done:
        yield from _excluded_workers(facts, context)
    nodes = [node for node in facts.linux if node.name not in context.left_out]
    yield from _missing_images(facts, context, facts.downloads.index)
    if context.machine_nodes or context.replaced:
        message = "nothing can be uploaded to the nodes of Machines, which their controller replaces"
        yield Finding(Level.BLOCKER, message, fix="use a mirror instead of --downloads-dir", waivable=False)
    if others := [node.name for node in nodes if not node.has_containerd]:
        message = "only packages are uploaded, because the container runtime is not containerd"
        yield finding_on(others, Level.WARN, message, "provide the images in a registry; `prepare` tests the pulls")
    if old := [node.name for node in nodes if _ignores_pins(node.runtime)]:
        message = "this containerd ignores pins, so the kubelet may delete uploaded images that are not in use"
        fix = "keep the disk below the kubelet's imageGCHighThresholdPercent, which is 85 by default"
        yield finding_on(old, Level.WARN, message, fix)
    if facts.downloads.writable_by_others:
        message = "other users can write to the downloads directory, whose files will run as root on the nodes"
        yield Finding(Level.WARN, message, fix="compare the plan's digest of the downloads with that from `download`")


def _excluded_workers(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    excluded = [node for node in facts.workers if node.name in context.left_out]
    message = "an excluded worker gets no images of kube-proxy and CoreDNS"
    if ready := [node.name for node in excluded if node.ready]:
        fix = "include it, and limit the run with `apply --only`; or import the images there, and waive this check"
        yield finding_on(ready, Level.BLOCKER, message, fix)
    if down := [node.name for node in excluded if not node.ready]:
        yield finding_on(down, Level.WARN, message, "keep it cordoned until a new plan has upgraded it")


def _missing_images(facts: Facts, context: CheckContext, index: DownloadIndex) -> Iterator[Finding]:
    versions, config = context.versions, facts.kubeadm_config
    images = {
        image for version in versions for image in needed_images(config, version, index.image_tags.get(str(version)))
    }
    # pinned images do not change, and pull-images verifies that the nodes have them
    pinned = (f"/coredns:{config.dns_image_tag}", f"/etcd:{config.etcd_image_tag}")
    images = {image for image in images if not image.endswith(pinned)}
    for architecture in sorted({node.architecture for node in facts.linux if node.has_containerd}):
        needs_all = any(node.architecture == architecture for node in facts.control_planes)
        needed = (image for image in sorted(images) if needs_all or is_worker_image(image))
        if missing := [image for image in needed if not index.image(image, architecture)]:
            message = f"the downloads directory lacks images for {architecture}: {some_of(missing)}"
            yield Finding(Level.BLOCKER, message, fix=DOWNLOAD_AGAIN)


def _ignores_pins(runtime: str) -> bool:
    match = re.match(r"containerd://v?1\.(\d+)\.(\d+)", runtime)
    return match is not None and (int(match[1]) not in _PINS_SINCE or int(match[2]) < _PINS_SINCE[int(match[1])])


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("downloads", "kubeadm_config", "kubelet_values", "nodes", "pod_images"),
    on_nodes=("host", "kubelet_config"),
    only_if=("uploads",),
)
def images_without_registry(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Pods can start again without a registry.

    A container with imagePullPolicy: Always needs its registry at every start. An evicted pod needs its image on the
    node to which it moves, and the health gate would notice that only after the drain. The check considers every
    schedulable node without a taint. A Node lists only its 50 largest images by default, so it may have more. A
    kubelet pulls even an image that it has, if its imagePullCredentialsVerificationPolicy does not exempt that image.
    """
    yield from _verifying_kubelets(facts, context)
    if isinstance(facts.pod_images, Unknown):
        return
    if always := [use.image for use in facts.pod_images if use.of_kubeadm and use.always_pulled]:
        message = f"kubeadm's components have imagePullPolicy: Always, which ignores uploaded images: {some_of(always)}"
        yield Finding(Level.BLOCKER, message, fix="set imagePullPolicy: IfNotPresent in their manifests and patches")
    if not context.drained(facts.nodes):
        return
    applications = [use for use in facts.pod_images if not use.of_kubeadm]
    if always := [use.image for use in applications if use.always_pulled]:
        message = f"evicted pods with imagePullPolicy: Always need a registry for {some_of(always)}"
        yield Finding(Level.WARN, message, fix="unless the nodes can reach it, set imagePullPolicy: IfNotPresent")
    if facts.downloads:  # a resumed run may have no directory
        index = facts.downloads.index
        dns = (use for use in facts.pod_images if use.of_kubeadm and "/coredns:" in use.image)
        applications += (use for use in dns if not all(index.image(use.image, to.architecture) for to in facts.linux))
    lacking = {use.image: use.missing_on for use in applications}
    if missing := [f"{image} (not on {some_of(nodes)})" for image, nodes in lacking.items() if nodes]:
        message = f"a drain may move pods to nodes that do not list their images: {some_of(missing)}"
        fix = "unless the nodes can pull them, import them there with `ctr --namespace k8s.io images import FILE`"
        yield Finding(Level.WARN, message, fix=fix)


def _verifying_kubelets(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    tags = facts.downloads.index.image_tags.get(str(context.target)) if facts.downloads else None
    # the container runtime pulls the pause image, without the kubelet
    images = [image for image in needed_images(facts.kubeadm_config, context.target, tags) if "/pause:" not in image]
    alike = defaultdict[tuple[Setting, str], list[str]](list)
    for node, host in answering_nodes(facts):
        if isinstance(config := host.kubelet_config, Unknown) or not node.has_containerd:
            continue
        names = [image.rpartition(":")[0] for image in images if node.control_plane or is_worker_image(image)]
        # new static pods and kube-proxy start before kubeadm regenerates the kubelet's configuration
        for regenerated in (True, False):
            policy, allowlist = (
                config.setting(name, facts.kubelet_values.get(name, ""), regenerated=regenerated)
                for name in (PULL_POLICY, PULL_ALLOWLIST)
            )
            if refused := [name for name in names if _is_verified(name, policy.value, allowlist.value)]:
                alike[policy, ", ".join(refused)].append(node.name)
                break
    for (policy, refused_images), nodes in alike.items():
        message = f"with {PULL_POLICY}: {policy.value}, the kubelet needs a registry for {refused_images}"
        fix = (
            f"in {policy.source}, set NeverVerifyAllowlistedImages and list these images in {PULL_ALLOWLIST}, then "
            "restart the kubelets with that configuration; if the nodes can reach the registry, waive this check"
        )
        yield finding_on(nodes, Level.BLOCKER, message, fix)


def _is_verified(name: str, policy: str, allowlist: str) -> bool:
    """Whether the kubelet asks the registry before it uses an imported image. An entry may end with `/*`."""
    if policy == "NeverVerifyAllowlistedImages":
        return not any(fnmatchcase(name, entry) for entry in allowlist.split())
    return policy == "AlwaysVerify"
