"""Tests every connection that the new etcd members will need, before a repair stops anything."""

from dataclasses import dataclass, field
from functools import partial

from kubectl_upgrade.engine.remote.actions import StillRuns
from kubectl_upgrade.engine.run_state.retry import retry_ssh, run_limited
from kubectl_upgrade.facts.hosts.lines import Lines, read
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.repair.execution.run import RepairRun
from kubectl_upgrade.repair.plans.plan import HOP, EtcdRepair
from kubectl_upgrade.repair.plans.steps import LISTEN
from kubectl_upgrade.text.formatting import visible


@dataclass(slots=True)
class PortTest:
    """Tests etcd's ports between the control planes.

    A firewall that rejects connections looks like a member that is down. So if a connection to a member that will be
    replaced fails, its node listens on the ports in etcd's place, and the test is repeated.
    """

    run: RepairRun
    etcd: EtcdRepair
    _closed: dict[tuple[str, str], tuple[str, ...]] = field(default_factory=dict)
    """the connecting and the listening node → an error for each port"""

    @property
    def _replaced(self) -> tuple[str, ...]:
        return tuple(node.name for node in self.run.plan.control_planes) if self.etcd.restore else self.etcd.rejoin

    async def require_open(self) -> None:
        """Raise StepError if a connection fails."""
        self.run.note("testing etcd's ports between the control planes")
        await run_limited(self._test, (*self.etcd.healthy, *self._replaced))
        failures = [
            f"from {origin} to {target} at {visible(error).replace(' ', ': ', 1)}"
            for (origin, target), errors in sorted(self._closed.items())
            for error in errors
        ]
        if failures:
            raise StepError(
                "\n  ".join(("etcd was not changed, because the repair needs these connections:", *failures)),
                fix="allow them in the firewalls on and between the nodes, check the URLs in "
                "/etc/kubernetes/manifests/etcd.yaml, then run apply again",
            )

    async def _test(self, target: str) -> None:
        needed = await self._needed(target)

        async def connect(origin: str) -> None:
            self._closed[origin, target] = (await self._ports(origin, *needed[origin])).all("closed")

        async def connect_while_listening(still_runs: StillRuns) -> None:
            await self.run.send(target, b"start\n", still_runs)
            try:
                await run_limited(connect, needed)
            finally:
                await self.run.send(target, b"stop\n", still_runs)

        await run_limited(connect, needed)
        if target in self._replaced and any(self._closed[origin, target] for origin in needed):
            await self.run.run_action(StepId(HOP, "prepare", target, LISTEN.name), LISTEN, connect_while_listening)

    async def _needed(self, target: str) -> dict[str, list[str]]:
        """Each node that has to connect to this one, and the addresses that it uses."""
        lines = await self._ports(target)
        peer, client = ([*map(_address, lines.all(key))] for key in ("peer-url", "client-url"))
        # a new member is added through the client port of the first one
        first = [copy.node for copy in self.etcd.restore.copies] if self.etcd.restore else self.etcd.healthy[:1]
        needed = {name: peer + client if target in (name, *first) else peer for name in self._replaced}
        return needed | dict.fromkeys(self.etcd.healthy if target in self._replaced else (), peer)

    async def _ports(self, node: str, *addresses: str) -> Lines:
        """Read the fact repair-ports on a node: its etcd's URLs, and which of these addresses are `closed` to it."""
        fact = " ".join(("repair-ports", *addresses))
        world, machine = self.run.world, self.run.plan.nodes[node].machine
        outputs = await retry_ssh(world.clock, partial(world.nodes.probe, machine, [fact]))
        lines = read(outputs["repair-ports"], lambda lines: lines)
        if isinstance(lines, Unknown):
            raise StepError(f"cannot test etcd's ports on {node}: {lines.reason}", fix="run apply again")
        return lines


def _address(url: str) -> str:
    """HOST:PORT, without the brackets that an argument may not contain."""
    return url.rpartition("//")[2].replace("[", "").replace("]", "")
