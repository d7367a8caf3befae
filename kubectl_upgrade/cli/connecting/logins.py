"""Tests the ssh login to every node, and reports the result."""

from typing import TYPE_CHECKING

from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.decisions.failed_logins import FailedLogin, login_problems
from kubectl_upgrade.engine.run_state.api_reachable import require_api
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import several, some_of
from kubectl_upgrade.world import Machine

if TYPE_CHECKING:
    from kubectl_upgrade.world import World


def report_logins(failures: dict[Machine, Unknown]) -> None:
    """Print the result of `failed_logins`. Raises AccessError if there is any."""
    for problem in login_problems({machine.name: failure for machine, failure in failures.items()}):
        notify(f"{some_of(problem.nodes)}: {problem.message}\n   -> {problem.fix}")
    for failure in failures.values():
        if not isinstance(failure, FailedLogin):
            notify(failure.reason)
    if failures:
        raise AccessError(
            f"{several(len(failures), 'node')} cannot be reached over ssh",
            "fix what ssh reports above, then run `kubectl upgrade-cp host-keys` again",
        )
    notify("Every node has a known host key and is reachable over ssh.")


async def failed_logins(world: World) -> dict[Machine, Unknown]:
    """The nodes that are unreachable over ssh, with the reason. Nodes without an address are left to `check`."""
    await require_api(world)
    machines = [Machine(node.name, node.internal_ip) for node in await read_nodes(world.cluster) if node.internal_ip]
    hosts = await probe_hosts(world.nodes, machines, ("host",))
    return {machine: host for machine in machines if isinstance(host := hosts[machine.name], Unknown)}
