"""Runs ssh on the operator's terminal, so that ssh asks about an unknown host key. We never write known_hosts."""

import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.login.destination import HOST
from kubectl_upgrade.world.login.effective_config import effective_config
from kubectl_upgrade.world.login.kept_host_keys import keep_key_of
from kubectl_upgrade.world.ssh.options import SshOptions


def ask_about_host_key(options: SshOptions, machine: Machine) -> None:
    """Connect once and run nothing. ssh also asks about the keys of jump hosts, and prints its own errors."""
    with TemporaryDirectory(prefix="upgrade-cp-") as directory:
        if options.host_keys:
            for host in _discarding_keys(options.arguments(Path(directory)), options.destination_of(machine)):
                keep_key_of(options.host_keys, host)
        subprocess.run(  # noqa: S603 - no shell, and the destination is allow-listed
            ["ssh", *options.arguments(Path(directory), ask=True), "--", options.destination_of(machine), ":"],  # noqa: S607 - the user's ssh, from PATH
            # the answer must come from the terminal, not from an askpass helper
            env={**os.environ, "SSH_ASKPASS_REQUIRE": "never"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            check=False,
        )


def _discarding_keys(arguments: list[str], destination: str) -> Iterator[str]:
    """Those among the destination and its jump hosts whose confirmed key ssh would not store."""
    hosts = [destination]
    for host in hosts:  # the list grows
        config = effective_config(arguments, host)
        if config.get("userknownhostsfile", "").partition(" ")[0] in {os.devnull, "none"}:
            yield host
        # ProxyJump is a list such as `user@bastion:2222,[fd00::1]`; keep only the hosts
        jumps = (re.sub(r"^.*[@/]|:[0-9]+$|[][]", "", jump) for jump in config.get("proxyjump", "").split(","))
        hosts += [jump for jump in jumps if HOST.fullmatch(jump) and jump not in hosts]
        # ssh passes only the configuration file to the connection to a jump host
        arguments = ["-F", arguments[arguments.index("-F") + 1]]
