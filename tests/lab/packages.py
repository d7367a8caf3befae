"""The ways in which nodes install Kubernetes: a module for each of the product's package families."""

from collections.abc import Mapping
from pathlib import Path
from typing import Protocol

from tests.lab import binaries, debs, rpms
from tests.lab.cache import Cache
from tests.lab.minors import Release
from tests.lab.place import Place
from tests.lab.spec import Spec
from tests.lab.versions import Version


class Family(Protocol):
    """A module that packages binaries, publishes them, and installs them on nodes."""

    @property
    def ROOT(self) -> tuple[str, ...]:  # noqa: N802 - a module's constant
        """Additional Debian packages in the nodes' root file system."""

    @property
    def FINISH(self) -> str:  # noqa: N802 - a module's constant
        """A script that runs inside that root file system when it is built."""

    @property
    def INSTALL(self) -> str:  # noqa: N802 - a module's constant
        """A script that installs kubeadm, kubelet and kubectl of `$version` on a booted node, as their guide does."""

    def build(self, cache: Cache, release: Release, root: Path) -> Path:
        """Build the packages of a release. `root` is the nodes' root file system."""

    def publish(self, place: Place, version: Version, built: Path) -> None:
        """Publish the packages in the directory `place.www`, which nodes reach at http://GATEWAY:REPOSITORY_PORT/."""

    def files(self, place: Place, spec: Spec) -> dict[str, bytes]:
        """The files that a new node needs to find the packages, by path."""


FAMILIES: Mapping[str, Family] = {"apt": debs, "binary": binaries, "dnf": rpms.DNF, "zypper": rpms.ZYPPER}


def published(place: Place) -> list[str]:
    """Names of all published packages."""
    return sorted(file.name for file in place.www.rglob("*") if file.suffix in {".deb", ".rpm"})
