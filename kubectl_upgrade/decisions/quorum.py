"""Decides whether etcd and the API servers are healthy, and whether one etcd member may stop.

An unknown state counts as unhealthy.
"""

from collections.abc import Mapping

from kubectl_upgrade.model.cluster.apiserver import Apiserver
from kubectl_upgrade.model.cluster.etcd import Etcd
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.unknown import Maybe, Unknown

# In Raft entries. Members are queried one at a time, and a large cluster writes thousands of entries per second in the
# meantime. A member that is further behind than this is still catching up.
MAX_LAG = 5000


def etcd_problem(hosts: Mapping[str, Maybe[HostFacts]], members: int, stopped: int = 0) -> str | None:
    """Say what is wrong with stacked etcd. None when all members are started, vote, have no alarm, follow one leader
    and have caught up.

    `hosts`: facts of each control plane by name, without the `stopped` nodes, where etcd may be down.
    """
    asked: dict[str, Etcd] = {}
    for name, host in sorted(hosts.items()):
        etcd = host if isinstance(host, Unknown) else host.etcd
        if not isinstance(etcd, Etcd):
            return f"{name}: etcd did not answer: {etcd.reason}"
        asked[name] = etcd
    for name, etcd in asked.items():
        problem = _member_problem(etcd, members)
        if problem:
            return f"{name}: {problem}"
    return _disagreement(asked, members - stopped)


def _member_problem(etcd: Etcd, members: int) -> str | None:
    """The first problem in one member's status, or None. `members` is the expected size of the cluster."""
    absent = [m for m in etcd.members if not m.started or m.learner]
    problems = {
        f"etcd reports {'; '.join(etcd.errors)}": bool(etcd.errors),
        f"etcd has the alarm {', '.join(etcd.alarms)}": bool(etcd.alarms),
        "its etcd member is a learner and does not vote": etcd.learner,
        "its etcd member has no leader": etcd.leader in {"", "0"},
        f"etcd lists {len(etcd.members)} members, not {members}": len(etcd.members) != members,
        f"not started or not voting: etcd member {', '.join(m.name or m.id for m in absent)}": bool(absent),
    }
    return next((problem for problem, applies in problems.items() if applies), None)


def _disagreement(asked: Mapping[str, Etcd], members: int) -> str | None:
    """Why the members that were asked do not form one up-to-date cluster of `members`; None if they do."""
    answered = len({etcd.member for etcd in asked.values()})
    if answered != members:
        return f"{answered} members answered, not {members}"
    if not asked:
        return None
    leaders = {etcd.leader for etcd in asked.values()}
    if len(leaders) != 1:
        return f"members follow different leaders: {', '.join(sorted(leaders))}"
    newest = max(etcd.raft_applied_index for etcd in asked.values())
    for name, etcd in asked.items():
        if newest - etcd.raft_applied_index > MAX_LAG:
            return f"{name}: etcd is {newest - etcd.raft_applied_index} entries behind"
    return None


def external_etcd_problem(hosts: Mapping[str, Maybe[HostFacts]]) -> str | None:
    """Say what is wrong with an external etcd. None when every API server finds all its endpoints healthy.

    An upgrade stops no member of it, so that health and a known version are enough.
    """
    for name, host in sorted(hosts.items()):
        endpoints = host if isinstance(host, Unknown) else host.external_etcd
        if isinstance(endpoints, Unknown):
            return f"{name}: could not query the external etcd: {endpoints.reason}"
        for endpoint in endpoints:
            if not endpoint.healthy:
                return f"{name}: etcd at {endpoint.url} is not healthy: {endpoint.said}"
            if not endpoint.version:
                return f"{name}: etcd at {endpoint.url} does not report its version"
    return None


def apiserver_problem(hosts: Mapping[str, Maybe[HostFacts]]) -> str | None:
    """Name an API server that is not ready, and why. None when all on these nodes are."""
    for name, host in sorted(hosts.items()):
        apiserver = host if isinstance(host, Unknown) else host.apiserver
        if not isinstance(apiserver, Apiserver) or not apiserver.ready:
            said = apiserver.said if isinstance(apiserver, Apiserver) else apiserver.reason
            return f"the API server on {name} is not ready: {said}"
    return None


def survives_one_stop(voting: int, healthy: int) -> bool:
    """Do the healthy members keep quorum when one of them stops? Quorum is more than half of the voting members."""
    return healthy - 1 >= voting // 2 + 1
