"""Checks of etcd."""

from collections.abc import Iterator, Mapping

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.decisions.quorum import etcd_problem, survives_one_stop
from kubectl_upgrade.model.cluster.apiserver import Apiserver
from kubectl_upgrade.model.cluster.etcd import Etcd
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.names import PLAN_REPAIR
from kubectl_upgrade.model.unknown import Maybe


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("kubeadm_config", "nodes"),
    mandatory=True,
    blocks_only_before_start=False,
)
def quorum(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """etcd keeps its quorum while one member is stopped.

    With two members, stopping either one makes the API unavailable, and a second failure loses data. With a single
    member, the API is always unavailable during the upgrade, so the check only warns. With an external etcd, any
    number of control plane nodes is supported.
    """
    members = len(facts.control_planes)
    if facts.kubeadm_config.etcd != "stacked" or not context.restarts_control_planes:
        return
    if members == 1:
        message = (
            "the cluster has a single control plane, so the API is unavailable while etcd and the API server restart"
        )
        yield Finding(Level.WARN, message)
    elif not survives_one_stop(members, members):
        yield Finding(
            Level.BLOCKER,
            f"the stacked etcd has {members} members, so it loses quorum whenever one of them restarts",
            fix="add a third control plane node with `kubeadm join --control-plane`, then plan again; two control "
            "plane nodes are supported only with an external etcd",
        )


@Check(levels=(Level.BLOCKER,), reads=("kubeadm_config", "nodes"), on_nodes=("etcd",), mandatory=True)
def etcd_healthy(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """etcd is healthy, according to the same rules that a run applies before each control plane.

    A learner that never caught up, an active alarm, or a member whose node was deleted goes unnoticed while all other
    members are running. The API then becomes unavailable as soon as the upgrade stops the first member. A run also
    detects this and stops, but only after it has prepared all nodes.
    """
    if facts.kubeadm_config.etcd != "stacked":
        return  # external: node-answers checks it
    members = len(facts.control_planes)
    # nodes-reachable and node-answers report members that did not answer
    answers = {name: host for name, host in facts.control_plane_hosts.items() if isinstance(host.etcd, Etcd)}
    problem = etcd_problem(answers, members, stopped=members - len(answers)) if answers else None
    if problem:
        yield Finding(
            Level.BLOCKER,
            f"etcd is not healthy: {problem}",
            fix=f"repair etcd first (`{PLAN_REPAIR}`), because the upgrade stops each member in turn",
        )


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO), reads=("nodes",), on_nodes=("etcd", "apiserver"), only_upgrades=True
)
def etcd_versions(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """All etcd members run the same version, unless this plan completes a partial upgrade.

    If an upgrade is continued after kubeadm has rolled back one member's etcd, that member stays on the old version
    unnoticed. At the next upgrade it is too old to join the others, because members may differ by at most one minor
    version (https://etcd.io/docs/v3.6/upgrades/upgrade_3_6/). If etcd and the API server are both behind on the same
    nodes, an upgrade is incomplete and kubeadm upgrades the remaining nodes, so the finding is only informational.
    """
    hosts = facts.control_plane_hosts
    versions = {name: host.etcd.version for name, host in hosts.items() if isinstance(host.etcd, Etcd)}
    if len(set(versions.values())) <= 1:
        return
    message = f"etcd members run different versions: {_listed(versions)}"
    minors = {_minor(version) for version in versions.values()}
    if None in minors or max(filter(None, minors)) - min(filter(None, minors)) > 1:
        fix = "upgrade the oldest members to the next minor version first: etcd cannot skip a minor version"
        yield Finding(Level.BLOCKER, message, fix=fix)
    elif _matches_apiserver_versions(hosts, versions):
        yield Finding(Level.INFO, f"{message}; an earlier upgrade is incomplete, and this plan completes it")
    else:
        yield Finding(
            Level.WARN,
            f"{message}, and the API server versions on these nodes do not explain the difference",
            fix="an earlier etcd upgrade probably failed on the older members: check their logs; this upgrade tries "
            "again",
        )


def _listed(versions: dict[str, str]) -> str:
    distinct = sorted(set(versions.values()))
    return "; ".join(
        f"{version} on {', '.join(name for name in versions if versions[name] == version)}" for version in distinct
    )


def _minor(version: str) -> int | None:
    """Convert 3.6.5 to 306 for comparison; None if the text is not a version."""
    parts = version.split(".")
    return (
        int(parts[0]) * 100 + int(parts[1]) if len(parts) > 1 and all(part.isdecimal() for part in parts[:2]) else None
    )


def _matches_apiserver_versions(hosts: Mapping[str, HostFacts], versions: dict[str, str]) -> bool:
    """Whether members differ only where their API servers differ too."""
    by_apiserver_version: dict[object, set[str]] = {}
    for name, version in versions.items():
        answer = hosts[name].apiserver
        by_apiserver_version.setdefault(answer.version if isinstance(answer, Apiserver) else None, set()).add(version)
    return None not in by_apiserver_version and all(len(in_use) == 1 for in_use in by_apiserver_version.values())


# a quota of 0 means etcd's storage.DefaultQuotaBytes, a negative one means no quota
_DEFAULT = 2 * 1024**3
_GIB = 1024**3
_PERCENT = 100
_WARN_AT, _STOP_AT = 80, 95
_FIX = (
    "compact the key space, then defragment one member at a time (https://etcd.io/docs/latest/op-guide/maintenance/), "
    "or raise quota-backend-bytes (etcd.local.extraArgs in kubeadm-config, and each etcd.yaml)"
)


@Check(levels=(Level.BLOCKER, Level.WARN), reads=("nodes",), on_nodes=("etcd",))
def etcd_quota(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """etcd's database is well below its quota.

    When etcd reaches its quota it rejects all writes, and an upgrade writes a lot: every Node, mirror pod and evicted
    pod. Findings omit the size of the database, which changes constantly, so that two plans of the same cluster are
    identical.
    """
    left = facts.control_plane_hosts
    for percent, level in ((_STOP_AT, Level.BLOCKER), (_WARN_AT, Level.WARN)):
        full = {name: quota for name, host in left.items() if (quota := _quota_if_filled(host.etcd, percent))}
        left = {name: host for name, host in left.items() if name not in full}
        if full:
            quotas = sorted({f"{quota / _GIB:.3g} GiB" for quota in full.values()})
            message = f"the etcd database uses {percent} % or more of its quota of {' or '.join(quotas)}"
            yield Finding(level, f"{message} on {', '.join(full)}", fix=_FIX)


def _quota_if_filled(etcd: Maybe[Etcd], percent: int) -> int:
    """The member's quota if at least this percentage of it is used, otherwise 0."""
    if not isinstance(etcd, Etcd) or etcd.quota < 0:
        return 0
    quota = etcd.quota or _DEFAULT
    return quota if etcd.db_size * _PERCENT >= quota * percent else 0
