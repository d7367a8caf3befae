"""Keeps confirmed host keys for hosts whose ssh configuration discards them, as Vagrant's does.

Each cluster has a directory, with a known_hosts file for each such host. Vagrant reuses addresses and ports for
other machines, so these files identify a host by its name in the ssh configuration.
"""

import hashlib
import json
from pathlib import Path
from typing import TYPE_CHECKING

from kubectl_upgrade.world.login.destination import HOST
from kubectl_upgrade.world.state.directory import default_root, private_directory

if TYPE_CHECKING:
    from kubectl_upgrade.world.api.kubeconfig import Kubeconfig


def directory_of(kubeconfig: Kubeconfig) -> Path:
    """The cluster's directory. A cluster that is created again has another CA, and so gets another directory."""
    identity = [kubeconfig.url, str(kubeconfig.server.get("certificate-authority-data"))]
    return default_root() / f"known-hosts-{hashlib.sha256(json.dumps(identity).encode()).hexdigest()[:16]}"


def keep_key_of(directory: Path, host: str) -> None:
    """Create the empty file to which ssh adds the host's key once the user confirms it."""
    private_directory(directory.parent)
    (private_directory(directory) / host).touch(0o600)


def configuration(directory: Path | None) -> str:
    """Lines of ssh configuration that make each host use its file."""
    files = sorted(directory.glob("*")) if directory else []
    if not directory or not files:
        return ""
    for trusted in (directory.parent, directory):
        private_directory(trusted)
    blocks = (
        f"Match originalhost {file.name}\n  HostKeyAlias {file.name}\n  CheckHostIP no\n"
        f'  UserKnownHostsFile "{str(file).replace("%", "%%")}"\n'
        for file in files
        if HOST.fullmatch(file.name)
    )
    return "".join((*blocks, "Match all\n"))
