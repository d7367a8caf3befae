"""Everything that has to be built before a cluster is created."""

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from tests.lab import like_ubuntu, minors, rootfs, virtual_ip
from tests.lab.cache import Cache
from tests.lab.images import Image
from tests.lab.layouts import LAYOUTS
from tests.lab.minors import Release
from tests.lab.packages import FAMILIES
from tests.lab.recipes import images
from tests.lab.spec import Spec
from tests.lab.versions import Version


@dataclass(frozen=True)
class Parts:
    """The nodes' root file system, and the binaries, images and packages of each version."""

    rootfs: Path
    releases: dict[Version, Release]
    images: dict[Version, list[Image]]
    packages: dict[Version, Path]
    add_ons: list[Image]


def everything(cache: Cache, versions: Iterable[Version], spec: Spec) -> Parts:
    """Build what is not in the cache yet."""
    packages = FAMILIES[spec.packages]
    root = rootfs.build(cache, spec.debian)
    releases = {version: minors.build(cache, version, spec.source) for version in versions}
    nodes = rootfs.extend(cache, root, packages.ROOT, packages.FINISH)
    if spec.virtual_ip:
        nodes = virtual_ip.with_keepalived(cache, nodes)
    if spec.nftables:
        nodes = rootfs.extend(cache, nodes, ("nftables",), "")
    if spec.like_ubuntu:
        nodes = like_ubuntu.root_file_system(cache, nodes)
    nodes = LAYOUTS[spec.layout].root_file_system(cache, nodes)
    return Parts(
        rootfs=nodes,
        add_ons=LAYOUTS[spec.layout].images(cache, root, nodes),
        releases=releases,
        images={version: images.build(cache, release, root) for version, release in releases.items()},
        packages={version: packages.build(cache, release, root) for version, release in releases.items()},
    )
