"""Recognizes the node on which the client itself runs, which needs no ssh.

This only selects how a shell is started. Like any other machine, this one must then prove that it is the node.
"""

import os
import pwd
import socket
from collections.abc import Sequence
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path

from kubectl_upgrade.model.cluster.endpoint import may_be_a_node
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.login.effective_config import effective_config

# a container in the host's network has the node's address, but not these
_ON_A_NODE = ("/run/systemd/system", "/etc/kubernetes")
# Takes `-- HOST COMMAND` as ssh does, and also exits with 255 if a signal ends the command. It stays the user's own
# process, so the client can kill it even if the command has become root.
LOCAL_SHELL = '/bin/sh -c "$2"; code=$?; [ "$code" -le 128 ] || code=255; exit "$code"'


class ThisMachine:
    """`arguments` are those of every ssh call."""

    def __init__(self, arguments: Sequence[str]) -> None:
        self._arguments = arguments
        self._is_a_node = all(Path(directory).is_dir() for directory in _ON_A_NODE)
        self._configs: dict[str, dict[str, str]] = {}

    def is_node(self, machine: Machine, destination: str) -> bool:
        """Whether the client runs on this node. Behind a proxy or an alias, another machine may have its address."""
        if not (self._is_a_node and _is_own_address(machine.address)):
            return False
        config = self._config(destination)
        same_name = machine.name.partition(".")[0] == socket.gethostname().lower().partition(".")[0]
        return same_name or (config.get("hostname") == machine.address and not _has_proxy(config))

    def needs_no_ssh(self, machine: Machine, destination: str) -> bool:
        """Whether a local shell can replace the login. It cannot if ssh would log in as another user."""
        if not self.is_node(machine, destination) or _has_proxy(config := self._config(destination)):
            return False
        with suppress(KeyError):  # no such user here: it is meant for the other nodes
            return os.getuid() in {0, pwd.getpwnam(config.get("user", "")).pw_uid}
        return True

    def _config(self, destination: str) -> dict[str, str]:
        if destination not in self._configs:
            self._configs[destination] = effective_config(self._arguments, destination)
        return self._configs[destination]


def _has_proxy(config: dict[str, str]) -> bool:
    return "proxyjump" in config or "proxycommand" in config


def _is_own_address(address: str) -> bool:
    """Ask the kernel which source address it would use; this sends nothing.

    Binding to the address would prove nothing, because nodes with a virtual IP often set net.ipv4.ip_nonlocal_bind.
    """
    if not may_be_a_node(address):
        return False
    try:
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM) as route:
            route.connect((address, 22))
            return ip_address(route.getsockname()[0]) == ip_address(address)
    except OSError:
        return False
