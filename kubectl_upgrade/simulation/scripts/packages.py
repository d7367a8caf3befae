"""Packages and images: what the repositories and the registry offer, and the actions that install them on a node."""

from collections.abc import Iterator

from kubectl_upgrade.model.host.packaged_units import files_of
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import UnplannedError
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.releases import DEB_REVISION, RELEASES, unknown_flags
from kubectl_upgrade.simulation.scripts.kubelet_config import record_baseline
from kubectl_upgrade.simulation.scripts.running_action import REFUSED, Action, ActionFailedError


async def fetch_packages(action: Action, version: str, line: str, *rollback: str) -> None:
    """Download the packages of the new version, and of the running one."""
    _refuse_downgrade(action.node, version, rollback)
    node, wanted = action.node, Version.parse(version)
    async with action.phase("fetch"):
        if wanted in node.fetched:
            action.log(f"the packages of {version} are already downloaded")
            return
        await action.takes(4, 12)
        _require_offered(action, wanted, line)
        refusal = unknown_flags(wanted, node.kubelet.extra_flags)
        if refusal:
            raise ActionFailedError(REFUSED, f"kubelet {wanted} would not start: unknown flag: {refusal[0]}")
        node.fetched.add(wanted)
        if node.packages["kubelet"] != wanted:
            node.kept_kubelet = node.packages["kubelet"]
        action.log(f"the packages of {version} are downloaded")


def _refuse_downgrade(node: Node, version: str, rollback: tuple[str, ...]) -> None:
    """Refuse to downgrade a kubelet that has already run."""
    installed, wanted = node.packages["kubelet"], Version.parse(version)
    if not rollback and wanted < installed and wanted < node.kubelet.version:
        raise ActionFailedError(REFUSED, f"kubelet {installed} is installed: no package becomes older")


def _require_offered(action: Action, wanted: Version, line: str) -> None:
    if "all" in action.cluster.withdrawn:
        raise ActionFailedError(REFUSED, "apt-get update: Could not connect to the repository")
    if wanted.line != line or wanted.bare in action.cluster.withdrawn | action.node.lacks:
        raise ActionFailedError(REFUSED, f"not in the repository {line}: {wanted.bare}")


async def upload_files(action: Action, _version: str, mode: str, *offer: str) -> None:
    """Ask for the offered files that the node lacks, or import its images."""
    async with action.phase("run"):
        await action.takes(1)
        if mode == "import":
            action.node.collected_images.clear()
        for position, file in enumerate(offer[1::2], 1):
            if file.rpartition(",")[2] not in action.node.uploads:
                action.log(Tag.LACKS.line(str(position)))


async def pull_images(action: Action, version: str, repository: str, etcd: str, role: str, *_pins: str) -> None:
    """Pull the images for a node of this role. The images that the cluster pins are there already."""
    node, cluster, wanted = action.node, action.cluster, Version.parse(version)
    record_baseline(cluster, node)
    missing_etcd_tags = {etcd} - {"none", "external", cluster.configuration.etcd_tag} - node.etcd_images
    async with action.phase("pull"):
        if wanted not in node.fetched and node.packages["kubeadm"] != wanted:
            raise ActionFailedError(REFUSED, f"there is no kubeadm {version} on this node")
        if wanted in node.images and not missing_etcd_tags and not node.collected_images:
            action.log(f"all images of {version} are here")
            return
        if role == "control-plane" and wanted not in node.images:
            await action.takes(12, 26)
        else:
            await action.takes(4, 12)
        if not cluster.registry_up or any(why_refused(node, tag) for tag in missing_etcd_tags):
            raise ActionFailedError(REFUSED, f"pulling the images of {version} from {repository}: connection refused")
        node.images.add(wanted)
        node.collected_images.clear()
        node.etcd_images |= missing_etcd_tags
        action.log(f"the images of {version} are here")


async def install_kubeadm(action: Action, version: str, line: str, *_rollback: str) -> None:
    """Switch the package repository to the new minor if necessary, and install kubeadm, which may become older."""
    node, wanted = action.node, Version.parse(version)
    async with action.phase("repository"):
        if node.repository not in {line, "none"}:
            action.log(f"repository: {node.repository} -> {line}")
            node.repository = line
            await action.takes(1)
    async with action.phase("install"):
        await _install(action, wanted, "kubeadm")


async def install_kubelet(action: Action, version: str, *rollback: str) -> None:
    """Install kubelet and kubectl, unless this node sets a flag that the new kubelet does not know."""
    _refuse_downgrade(action.node, version, rollback)
    node, wanted = action.node, Version.parse(version)
    async with action.phase("flags"):
        await action.takes(1)
        refusal = node.refused_flag(wanted)
        if refusal is not None:
            raise ActionFailedError(REFUSED, f"kubelet {wanted} would not start: {refusal}; nothing was changed")
    async with action.phase("install"):
        node.stepped_back = False
        await _install(action, wanted, *(package for package in ("kubelet", "kubectl") if package in node.packages))
        node.kubelet_package = None


async def _install(action: Action, version: Version, *packages: str) -> None:
    node = action.node
    description = f"{' and '.join(packages)} {version.bare}"
    if all(node.packages[package] == version for package in packages):
        action.log(f"installed already: {description}")
        return
    if version not in node.fetched:
        _require_offered(action, version, version.line if node.repository == "none" else node.repository)
    await action.takes(2, 4)
    node.packages.update(dict.fromkeys(packages, version))
    action.log(f"installed: {description}")


# tags of registry.k8s.io/etcd that are not kubeadm's defaults
PROMOTED = frozenset({"3.5.26-0", "3.5.32-0", "3.6.6-0", "3.6.11-0"})


def images_fact(cluster: ModelCluster, node: Node, *images: str) -> list[str]:
    """The fact's lines, one for each image."""
    if not images or not all(":" in image.rpartition("/")[2] for image in images):
        raise UnplannedError(f"images does not take {images}")
    return [_image_line(cluster, node, image) for image in images]


def prepared_images_fact(_: ModelCluster, node: Node, version: str, etcd: str) -> list[str]:
    """The fact's lines, one for each image that the kubelet has deleted since this pull."""
    pulls = {(unit.args[0], unit.args[2]) for unit in node.units.values() if unit.action == "pull-images"}
    return [f"missing {image}" for image in sorted(node.collected_images) if (version, etcd) in pulls]


def _image_line(cluster: ModelCluster, node: Node, image: str) -> str:
    name, _, tag = image.rpartition("/")[2].partition(":")
    if name == "etcd":
        present_tags = node.etcd_images | {cluster.configuration.etcd_tag}
    else:
        present_tags = {str(version) for version in node.images}
    if tag in present_tags:
        return f"here {image}"
    if not cluster.registry_up:
        return f"unknown {image} https://registry.k8s.io did not respond: Could not resolve host: registry.k8s.io"
    if image.startswith(tuple(cluster.missing_images)):
        return f"absent {image} https://{image.partition('/')[0]} answered 404"
    refusal = why_refused(node, tag) if name == "etcd" else ""
    return f"absent {image} https://registry.k8s.io answered {refusal}" if refusal else f"offered {image}"


def why_refused(node: Node, tag: str) -> str:
    """The registry's HTTP status when it does not give a node this tag of etcd; empty when it does."""
    known = PROMOTED | {release.etcd for release in RELEASES.values()}
    return "" if tag in known and tag not in node.lacks else "404"


def offers_fact(cluster: ModelCluster, node: Node, line: str, cluster_line: str = "") -> list[str]:
    """List the minors after the node's own or the cluster's, up to `line`, and the one that its repository serves."""
    own = min(node.packages[package].minor for package in ("kubeadm", "kubelet"))
    own = min(own, int((cluster_line or line).removeprefix("v1.")))
    wanted = int(line.removeprefix("v1."))
    asked = {f"v1.{minor}" for minor in range(min(own + 1, wanted), wanted + 1)}
    lines = [entry for minor in sorted(asked) for entry in _served(cluster, node, minor)]
    if f"served {node.repository}" not in lines:
        lines += _offered(cluster, node, node.repository)
    return lines


def _served(cluster: ModelCluster, node: Node, line: str) -> Iterator[str]:
    if line not in RELEASES:
        yield f"refused {line} The repository does not have a Release file."
    elif "all" in cluster.withdrawn:
        yield f"refused {line} Could not connect to the repository"
    else:
        yield f"served {line}"
        yield from _offered(cluster, node, line)


def _offered(cluster: ModelCluster, node: Node, line: str) -> list[str]:
    patches = range(cluster.newest_patches.get(line, 4) + 1)
    bare = {f"{line.removeprefix('v')}.{patch}" for patch in patches} - cluster.withdrawn - node.lacks
    return [f"offered {version}-{DEB_REVISION}" for version in sorted(bare)]


def updates_fact(_: ModelCluster, node: Node, take: str, *_except: str) -> list[str]:
    """The operating system updates that are available."""
    if take not in {"security", "all"}:
        raise UnplannedError(f"updates does not take {take}")
    offered = (f"update {update}" for update in node.updates)
    held = (f"held {update}" for update in node.held_updates)
    return [f"manager {'apt' if node.family == 'binary' else node.family}", "listed 3600", *offered, *held]


def changed_files_fact(_: ModelCluster, node: Node, containerd: str = "") -> list[str]:
    """The output of changed-files.sh."""
    files = files_of(node.changed_files, "kubelet")
    if containerd and node.runtime != f"containerd://{containerd}":
        files += files_of(node.changed_files, "containerd")
    return [*(f"changed {file}" for file in files), f"compared {node.family}"]
