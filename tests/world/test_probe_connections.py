"""The client that measures the API's availability also lists Nodes, which must not delay its reads and writes."""

import asyncio
import threading
from pathlib import Path

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.facts.nodes import read_disk_pressure
from kubectl_upgrade.model.names import NAMESPACE
from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions
from tests.lab.until import until
from tests.world.api_server import Api


async def test_a_read_and_a_write_are_sent_while_the_list_of_nodes_hangs(api: Api, options: KubernetesOptions) -> None:
    api.answers, api.together = ["hang", "wait"], threading.Barrier(2)
    world = Connection(kubeconfig=Path(options.kubeconfig)).world()
    listing = asyncio.create_task(read_disk_pressure(world.probe))
    try:
        await asyncio.to_thread(until, "listing Nodes", 30, lambda: "" if api.requests else "no request")
        await asyncio.gather(world.probe.get(NAMESPACE), world.probe.dry_run_patch(NAMESPACE, {}))
        assert not listing.done()
    finally:
        listing.cancel()
        await world.close()
