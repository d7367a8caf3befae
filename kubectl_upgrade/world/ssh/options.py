"""The options of every ssh call, and a configuration file that also applies to jump hosts."""

import os
import tempfile
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Literal

from kubectl_upgrade.documents.limits import read_limited
from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.login import kept_host_keys
from kubectl_upgrade.world.login.destination import HOST, destination_of
from kubectl_upgrade.world.login.effective_config import effective_config
from kubectl_upgrade.world.ownership import is_ours

# The path of a socket has at most 104 bytes on macOS and 108 on Linux, with the null byte at its end. ssh adds `/%C`
# (40 hexadecimal digits) and, while it creates the socket, a suffix of 17 bytes.
_LONGEST_DIRECTORY = 104 - 1 - 1 - 40 - 17
_LOGIN_KEYWORDS = ("hostname", "port", "user", "identityfile", "proxyjump", "proxycommand", "hostkeyalias")
_UNLISTED_HOST = "unlisted.invalid"


@dataclass(frozen=True, slots=True, kw_only=True)
class SshOptions:
    """How to reach nodes. ssh's own configuration decides what is not set here."""

    config: Path | None = None
    """instead of ~/.ssh/config (`ssh -F`)"""
    user: str | None = None
    become: Literal["sudo", "doas"] = "sudo"
    """the command that a non-root user runs to become root"""
    jump: str | None = None
    """jump hosts, as for `ssh -J`"""
    destination: str = "address"
    """the value of --ssh-to"""
    host_keys: Path | None = None
    """the directory for confirmed host keys that the ssh configuration would discard"""
    connect_timeout_seconds: int = 10
    connections: int = 32
    """the maximum number of concurrent ssh clients, across all nodes"""

    def destination_of(self, machine: Machine) -> str:
        """The name or address that ssh connects to. NodeUnreachableError if it is neither."""
        return destination_of(machine, self.destination)

    def as_typed(self, machine: Machine) -> list[str]:
        """The arguments with which the user's own ssh or ssh-copy-id reaches the node."""
        config = ["-F", str(self.config)] if self.config else []
        jump = ["-o", f"ProxyJump={self.jump}"] if self.jump else []
        return [*config, *jump, (f"{self.user}@" if self.user else "") + self.destination_of(machine)]

    def misses_entry_of(self, machine: Machine) -> bool:
        """Whether ssh connects by address, and so ignores a `Host` entry that --ssh-config has for the node's name."""
        if not self.config or self.destination != "address" or not HOST.fullmatch(machine.name):
            return False
        own = _login_settings(self.config, machine.name) - _login_settings(self.config, _UNLISTED_HOST)
        own -= {f"hostname {machine.address}"}
        return bool(own and own - _login_settings(self.config, machine.address))

    def arguments(self, folder: Path, *, ask: bool = False) -> list[str]:
        """Write the configuration file, and return the options that come before `--` in every call.

        With `ask`, ssh asks on the terminal about unknown host keys instead of refusing them.
        """
        settings = {
            "ControlMaster": "auto",
            "ControlPath": "none" if ask else f"{folder}/%C",
            "ControlPersist": "60",
            "ClearAllForwardings": "yes",
            "PermitLocalCommand": "no",
            "RemoteCommand": "none",
        }
        file = folder / "config"
        file.write_text(self._configuration(ask=ask), errors="surrogateescape")
        user = [] if self.user is None else ["-l", self.user]
        jump = [] if self.jump is None else ["-J", self.jump]
        options = (part for item in settings.items() for part in ("-o", "=".join(item)))
        return ["-T", "-F", str(file), *user, *jump, *options]

    def _configuration(self, *, ask: bool) -> str:
        """Our settings, then the operator's configuration: ssh uses the first value that it finds.

        These settings are in a file because ssh passes only `-F` to the ssh that connects to a jump host.
        """
        settings = {
            "BatchMode": "yes",
            "StrictHostKeyChecking": "yes",
            "NoHostAuthenticationForLocalhost": "no",
            "UpdateHostKeys": "no",
            "ConnectTimeout": str(self.connect_timeout_seconds),
            "ServerAliveInterval": "15",
            "ServerAliveCountMax": "3",
            "ForwardAgent": "no",
            "GSSAPIDelegateCredentials": "no",
            "Tunnel": "no",
            "ForwardX11": "no",
            "LogLevel": "ERROR",
        }
        if ask:
            # the time that the user needs to confirm a jump host's key counts towards ConnectTimeout
            settings |= {"BatchMode": "no", "StrictHostKeyChecking": "ask", "ConnectTimeout": "120"}
            settings["NumberOfPasswordPrompts"] = "0"
        lines = "".join(f"{name} {value}\n" for name, value in settings.items())
        lines += kept_host_keys.configuration(self.host_keys)
        if self.config is None:  # what ssh reads without -F
            return f"{lines}Include ~/.ssh/config\nInclude /etc/ssh/ssh_config\n"
        return lines + _included(self.config)


@cache
def _login_settings(config: Path, host: str) -> frozenset[str]:
    """The lines of `ssh -G` that decide where and how ssh logs in, except those that only repeat the host."""
    settings = effective_config(["-F", str(config)], host)
    return frozenset(f"{key} {settings[key]}" for key in _LOGIN_KEYWORDS if settings.get(key, host) != host)


def socket_directory() -> Path:
    """Create a directory for sockets that only this user can access, and whose path is short enough for them."""
    parents = [Path(tempfile.gettempdir()), Path("/tmp")]  # noqa: S108 - mkdtemp creates a private directory there
    short = (parent for parent in parents if len(os.fsencode(parent / "upgrade-cp-01234567")) <= _LONGEST_DIRECTORY)
    return Path(tempfile.mkdtemp(prefix="upgrade-cp-", dir=next(short, parents[0])))


def _included(config: Path) -> str:
    """Return a line that includes the file, so that ssh names the file in its errors.

    Return the file's text where ssh would refuse to include it: others may write to it, or its name looks like a
    pattern.
    """
    try:
        metadata, text = config.stat(), os.fsdecode(read_limited(config))
    except OSError as error:
        raise AccessError(f"reading the ssh configuration {config}: {error.strerror}", "choose another file") from error
    plain = not set(str(config)) & set("*?[]\\\"'#%$ ")
    if plain and is_ours(metadata):
        return f"Include {config}\n"
    return text
