"""Reads facts from nodes over ssh."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any

from kubectl_upgrade.decisions.failed_logins import FailedLogin
from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.model.cluster.endpoint import may_be_a_node
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.errors import AccessError, LoginError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.world import Clock, FactOutput, Machine, Nodes, World

# nodes asked at the same time; world/ limits connections as well
AT_ONCE = 32
_NO_ADDRESS = Unknown("the Node has no InternalIP")


async def probe_hosts(
    nodes: Nodes, machines: Sequence[Machine], facts: Sequence[str], clock: Clock | None = None
) -> dict[str, Maybe[HostFacts]]:
    """Asks each machine for these facts, in one round trip. The result is by name; a machine that does not answer is
    Unknown.

    `clock`: also record when each machine was asked.
    """
    gate = asyncio.Semaphore(AT_ONCE)
    read = _steady_clock(clock) if clock else None

    async def probe(machine: Machine) -> Maybe[HostFacts]:
        async with gate:
            try:
                before = read() if read else 0
                host = host_facts(await nodes.probe(machine, facts), facts)
                return replace(host, asked=(before, read())) if read else host
            except LoginError as error:
                return FailedLogin(error.message, error=error)
            except AccessError as error:
                return Unknown(error.message)

    answers = await asyncio.gather(*map(probe, machines))
    return {machine.name: answer for machine, answer in zip(machines, answers, strict=True)}


async def probe_host(nodes: Nodes, machine: Machine, *facts: str) -> HostFacts:
    """Ask one machine. If it does not answer, each of these facts is Unknown, with the reason."""
    host = (await probe_hosts(nodes, [machine], facts))[machine.name]
    if isinstance(host, HostFacts):
        return host
    unknown: dict[str, Any] = {fact.partition(" ")[0].replace("-", "_"): host for fact in facts}
    return HostFacts(**unknown)


def _steady_clock(clock: Clock) -> Callable[[], float]:
    """A clock that counts seconds since 1970, and does not jump when the system time is changed."""
    offset = clock.now().timestamp() - clock.monotonic()
    return lambda: offset + clock.monotonic()


def host_facts(outputs: Mapping[str, FactOutput], facts: Sequence[str]) -> HostFacts:
    """Parses what the scripts printed; a fact without output is Unknown."""
    names = [fact.partition(" ")[0] for fact in facts]
    fields: dict[str, Any] = {
        name.replace("-", "_"): _parse(name, outputs[name]) if name in outputs else Unknown("no answer")
        for name in names
    }
    return HostFacts(**fields)


@lru_cache(maxsize=512)
def _parse(name: str, output: FactOutput) -> object:
    """Parse a script's output. This is cached, because facts are immutable and mostly the same on many nodes."""
    return FACTS[name].parse(output)


async def probe_nodes(world: World, objects: Sequence[NodeObject], facts: Sequence[str]) -> dict[str, Maybe[HostFacts]]:
    """Read facts from these nodes, at the addresses in their Node objects. An unreachable node is Unknown."""
    # kubelets report these addresses themselves, so never connect to this machine, or to a name instead of an address
    lost = {
        node.name: Unknown(f"the InternalIP {node.internal_ip!r} is not a valid address for a remote node")
        if node.internal_ip
        else _NO_ADDRESS
        for node in objects
        if not may_be_a_node(node.internal_ip)
    }
    machines = [Machine(node.name, node.internal_ip) for node in objects if node.name not in lost]
    return lost | await probe_hosts(world.nodes, machines, facts, world.clock)
