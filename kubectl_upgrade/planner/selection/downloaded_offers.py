"""Replaces, in the facts, what repositories and registries offer with the contents of a downloads directory."""

from collections.abc import Iterable
from dataclasses import replace

from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.download_index import VerifiedDownloads
from kubectl_upgrade.model.host.packages import ImageSeen, Offers, Packages
from kubectl_upgrade.package_families import FAMILIES


def with_downloaded_packages(facts: Facts, downloads: VerifiedDownloads) -> Facts:
    """Each node is offered the releases for its package family and its architecture."""
    hosts = dict(facts.hosts)
    for node in facts.linux:
        host = hosts.get(node.name)
        if isinstance(host, HostFacts) and isinstance(host.packages, Packages) and host.packages.family in FAMILIES:
            kind = FAMILIES[host.packages.family].file_format
            versions = downloads.index.versions(kind, node.architecture)
            offers = Offers(versions=versions, downloaded=f"{kind} files for {node.architecture}")
            hosts[node.name] = replace(host, offers=offers)
    return replace(facts, hosts=hosts, downloads=downloads)


def with_downloaded_images(facts: Facts, images: Iterable[str]) -> Facts:
    """Mark the images that every control plane can import, so that no registry is asked for them."""
    nodes = facts.control_planes
    if facts.downloads is None or not all(node.has_containerd for node in nodes):
        return facts
    index = facts.downloads.index
    offered = [image for image in images if all(index.image(image, node.architecture) for node in nodes)]
    hosts = dict(facts.hosts)
    for node in nodes:
        if isinstance(host := hosts.get(node.name), HostFacts):
            hosts[node.name] = replace(host, images=dict.fromkeys(offered, ImageSeen("offered")))
    return replace(facts, hosts=hosts)
