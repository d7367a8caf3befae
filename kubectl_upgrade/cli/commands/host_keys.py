"""`host-keys`: let the user confirm the ssh host keys that are not in known_hosts yet."""

import sys

from kubectl_upgrade.cli.connecting.connection import Connection, with_connection_flags
from kubectl_upgrade.cli.connecting.logins import failed_logins, report_logins
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world.ssh.errors import SHOW_FINGERPRINT, UNKNOWN_HOST_KEY
from kubectl_upgrade.world.ssh.host_keys import ask_about_host_key


@with_connection_flags
def host_keys(*, connection: Connection) -> None:
    """Show each node's ssh host key that is not in known_hosts yet, and ask you to confirm it.

    ssh itself shows the fingerprint, and adds the key if you confirm it. This requires a terminal. A key that has
    changed is never replaced. Exits 6 if any node is still unreachable afterwards.
    """
    world = connection.world()
    failures = wait_for(world, failed_logins(world))
    unknown = [machine for machine, failure in failures.items() if UNKNOWN_HOST_KEY in failure.reason]
    if unknown and not sys.stdin.isatty():
        raise AccessError(
            f"known_hosts has no host key for {some_of([machine.name for machine in unknown])}",
            "run `kubectl upgrade-cp host-keys` in a terminal, or add the keys from a source that you trust",
        )
    if unknown:
        notify(
            f"Compare each fingerprint with the one that this command prints on the node's console: {SHOW_FINGERPRINT}"
        )
        for number, machine in enumerate(unknown, 1):
            notify(f"\n{machine.name} ({machine.address}), {number} of {len(unknown)}:")
            ask_about_host_key(connection.ssh_options(), machine)
        world = connection.world()
        failures = wait_for(world, failed_logins(world))
    report_logins(failures)
