"""Reads the health of single control plane nodes, to compare it before and after work that loads them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import inf
from typing import Literal

from kubectl_upgrade.decisions.quorum import apiserver_problem
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.world import Clock, Machine, Nodes

type Component = Literal["etcd", "apiserver"]
_COMPONENTS: tuple[Component, ...] = ("etcd", "apiserver")
# much slower than before: by this factor, plus these seconds
_SLOWER_FACTOR, _SLOWER_SECONDS = 2, 2


@dataclass(frozen=True, slots=True)
class MemberHealth:
    """One observation of a node's etcd member and API server."""

    problems: Mapping[Component, str]
    """with an external etcd, `etcd` is always listed, so only the API server is compared"""
    seconds: float = inf
    """how long the observation took"""
    reachable: bool = True
    is_leader: bool = False

    def new_problem(self, before: MemberHealth) -> str | None:
        """What is wrong with a component that was healthy before."""
        return next((problem for name, problem in self.problems.items() if name not in before.problems), None)

    def slowdown(self, before: MemberHealth) -> str | None:
        """Describe the response time if it is much longer than before."""
        if self.seconds <= _SLOWER_FACTOR * before.seconds + _SLOWER_SECONDS:
            return None
        return f"its health checks take {self.seconds:.1f} s; before, they took {before.seconds:.1f} s"


async def read_member_health(nodes: Nodes, clock: Clock, machines: Sequence[Machine]) -> dict[str, MemberHealth]:
    """Observe these nodes at the same time, with one ssh request each. The result is by name."""
    hosts = await probe_hosts(nodes, machines, _COMPONENTS, clock)
    return {name: _health_of(name, host) for name, host in hosts.items()}


def _health_of(name: str, host: Maybe[HostFacts]) -> MemberHealth:
    if isinstance(host, Unknown):
        return MemberHealth(dict.fromkeys(_COMPONENTS, f"{name} is unreachable: {host.reason}"), reachable=False)
    problems: dict[Component, str] = {}
    if isinstance(host.etcd, Unknown):
        problems["etcd"] = f"etcd on {name} does not respond: {host.etcd.reason}"
    elif host.etcd.leader in {"", "0"}:
        problems["etcd"] = f"etcd on {name} has no leader"
    if problem := apiserver_problem({name: host}):
        problems["apiserver"] = problem
    return MemberHealth(
        problems,
        seconds=inf if isinstance(host.asked, Unknown) else host.asked[1] - host.asked[0],
        is_leader=not isinstance(host.etcd, Unknown) and host.etcd.leader == host.etcd.member,
    )
