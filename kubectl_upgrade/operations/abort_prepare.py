"""Stops, for `abort`, a trial or forecast that `prepare` has started. It outlives a client that was killed."""

from collections.abc import Callable
from functools import partial

from kubectl_upgrade.engine.remote.stop_requests import end_trial, is_running_trial
from kubectl_upgrade.engine.run_state.retry import retry_api
from kubectl_upgrade.engine.run_state.run import Stop
from kubectl_upgrade.facts.certificates import CA_PATH, ca_hash
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.probe_hosts import probe_nodes
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.operations.standalone_actions import FENCE, open_node
from kubectl_upgrade.world import Machine, World


async def abort_prepare(world: World, without: frozenset[str], notify: Callable[[str], None]) -> bool:
    """Stop it on each control plane that is not named in `without`, and return whether anything was running.

    The node keeps its records: a `prepare` that is still attached would start the trial again if they were gone.
    """
    nodes = await retry_api(world.clock, partial(read_nodes, world.cluster))
    control_planes = [node for node in nodes if node.control_plane and node.name not in without]
    hosts = await probe_nodes(world, control_planes, ("run",))
    stopped = False
    for node in control_planes:
        host, machine = hosts[node.name], Machine(node.name, node.internal_ip)
        record = host if isinstance(host, Unknown) else host.run
        if isinstance(record, Unknown):
            notify(f"warning: cannot tell whether prepare runs a trial on {node.name}: {record.reason}")
            continue
        for unit in filter(is_running_trial, record.units):
            root_ca = await retry_api(world.clock, partial(world.cluster.get, CA_PATH))
            await open_node(world, machine, ca_hash(root_ca), Stop(command="abort"))
            if not await end_trial(world, machine, FENCE, unit.unit):
                raise StepError(
                    f"{unit.action[0]} is still running on {node.name}, although it was asked to stop",
                    fix=f"on {node.name}, run: systemctl stop {unit.unit}",
                )
            notify(f"{node.name}: stopped {unit.action[0]}, which prepare had started; downloads stay on the nodes")
            stopped = True
    return stopped
