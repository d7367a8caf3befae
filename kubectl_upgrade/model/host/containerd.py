"""A node's containerd, and the release that a plan installs."""

import re
from dataclasses import dataclass
from typing import NamedTuple

# It names no version, because each source offers different ones.
SUGGESTED_PLAN = "kubectl upgrade-cp plan --containerd VERSION"


class RemovedSetting(NamedTuple):
    """A setting in a node's configuration that containerd 2 has removed."""

    problem: str
    fix: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Containerd:
    """What containerd.sh reports. The fields from `package` on are read only for `plan --containerd`."""

    version: str
    """of the running daemon; `none` if containerd.service is not running"""
    removed: tuple[RemovedSetting, ...] = ()
    schema1_images: tuple[str, ...] = ()
    """images in Docker's Schema 1 format that containers use"""
    v1alpha2_used: str = ""
    """the date of the last request to CRI v1alpha2"""
    unread: tuple[str, ...] = ()
    """what this containerd could not report"""
    package: str = ""
    """empty if containerd was installed from a tarball"""
    installed: str = ""
    """the version of that package"""
    offered: tuple[str, ...] = ()
    """the versions in the node's package lists, newest first"""
    checksum: str = ""
    """of the requested tarball"""
    download_error: str = ""
    obstacles: tuple[str, ...] = ()
    """why containerd cannot be replaced on this node"""
    docker: bool = False
    """Docker is running, too"""
    images_with_linked_users: tuple[str, ...] = ()
    """running images whose /etc/passwd or /etc/group is an absolute symbolic link; read only for a move to 2.2"""

    def is_at(self, version: str) -> bool:
        """Whether this version is running and completely installed."""
        return self.version == version and (not self.package or self.installed == version)


@dataclass(frozen=True, slots=True)
class ContainerdRelease:
    """The containerd that nodes move to."""

    version: str
    """`2.3.8`, or `2.3` until planning has chosen a patch version"""
    checksums: tuple[str, ...] = ()
    """of its tarballs, one for each architecture"""


def is_exact(version: str) -> bool:
    """Whether the version includes a patch version."""
    return "." in version.partition(".")[2]


def containerd_version(runtime: str) -> str | None:
    """`1.6.20` for a Node's `containerd://1.6.20~ds1`; None for another runtime."""
    match = re.match(r"containerd://v?([0-9]+\.[0-9]+\.[0-9]+)", runtime)
    return match[1] if match else None
