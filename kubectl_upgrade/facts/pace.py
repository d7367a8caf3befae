"""Collects the facts that affect how long a run takes. They change all the time, so no plan contains them."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from kubectl_upgrade.model.cluster.etcd import Etcd
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown


@dataclass(frozen=True, slots=True, kw_only=True)
class Pace:
    """What slows the steps down in one cluster. The defaults mean that nothing is known."""

    grace_seconds: Mapping[str, int] = field(default_factory=dict)
    """node → the longest grace period of the pods that its drain evicts"""
    etcd_bytes: int = 0
    answer_seconds: float = 0
    """how long the fastest control plane took to report the facts for `apply`"""
    prepared: frozenset[str] = frozenset()
    """the versions whose trial `prepare` has passed on a control plane, which follows the downloads"""


def pace_of(facts: Facts, *, timed: bool) -> Pace:
    """Extract from the facts what slows a run down.

    `timed` says that the time which the nodes took to answer is meaningful. That holds for the facts of `apply`,
    whereas those of `plan` also wait for repositories and registries.
    """
    grace: dict[str, int] = {}
    if not isinstance(facts.pods, Unknown):
        for pod in facts.pods:
            grace[pod.node] = max(grace.get(pod.node, 0), pod.grace_seconds)
    hosts = facts.control_plane_hosts.values()
    answers = [host.asked[1] - host.asked[0] for host in hosts if timed and not isinstance(host.asked, Unknown)]
    return Pace(
        grace_seconds=grace,
        etcd_bytes=max((host.etcd.db_size for host in hosts if isinstance(host.etcd, Etcd)), default=0),
        answer_seconds=min(answers, default=0),
        prepared=frozenset().union(*(host.system.prepared for host in hosts if not isinstance(host.system, Unknown))),
    )
