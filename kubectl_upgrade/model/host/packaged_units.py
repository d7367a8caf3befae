"""Manual edits of systemd units that belong to a package.

An upgrade of the package overwrites them, unlike its configuration files.
"""

from collections.abc import Iterable
from typing import Literal

type Service = Literal["kubelet", "containerd"]

KEEP_EDITED_UNIT = (
    "copy the whole file to the same path under /etc/systemd/system, where it overrides the packaged file"
)


def files_of(changed_files: Iterable[str], service: Service) -> tuple[str, ...]:
    """Those of a node's modified files that belong to the packages of this service. kubeadm counts as the kubelet's."""
    return tuple(file for file in changed_files if file.endswith("/containerd.service") == (service == "containerd"))


def edited_units(changed_files: Iterable[str], service: Service) -> tuple[str, ...]:
    """The unit and the drop-ins of this service among a node's modified files."""
    return tuple(file for file in files_of(changed_files, service) if "/systemd/system/" in file)


def lost_edit(node: str, file: str) -> str:
    """The name of an edit in the `covers` of a waiver."""
    return f"{node}:{file}"
