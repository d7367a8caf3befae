"""Checks of etcd."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.model.apiserver import Apiserver
from kubectl_upgrade.model.etcd import Etcd, etcd_version
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.names import PLAN_REPAIR
from kubectl_upgrade.model.quorum import etcd_problem, survives_one_stop
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import rules_between
from kubectl_upgrade.rules.rule_types import EtcdRule


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("kubeadm_config", "nodes"),
    mandatory=True,
    blocks_only_before_start=False,
)
def quorum(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """etcd keeps its quorum while one member is stopped.

    With two members, stopping either one makes the API unavailable, and a second failure loses data. With a single
    member, the API is always unavailable during the upgrade, so the check only warns. With an external etcd, any
    number of control plane nodes is supported.
    """
    members = len(facts.control_planes)
    if facts.kubeadm_config.etcd != "stacked":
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
    hosts = {node.name: facts.hosts.get(node.name) for node in facts.control_planes}
    # nodes-reachable and node-answers report members that did not answer
    answers = {
        name: host for name, host in hosts.items() if isinstance(host, HostFacts) and isinstance(host.etcd, Etcd)
    }
    problem = etcd_problem(answers, len(hosts), stopped=len(hosts) - len(answers)) if answers else None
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
    hosts = {node.name: facts.hosts.get(node.name) for node in facts.control_planes}
    versions = {
        name: host.etcd.version
        for name, host in hosts.items()
        if isinstance(host, HostFacts) and isinstance(host.etcd, Etcd)
    }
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
    found = sorted(set(versions.values()))
    return "; ".join(
        f"{version} on {', '.join(name for name in versions if versions[name] == version)}" for version in found
    )


def _minor(version: str) -> int | None:
    """Convert 3.6.5 to 306 for comparison; None if the text is not a version."""
    parts = version.split(".")
    return (
        int(parts[0]) * 100 + int(parts[1]) if len(parts) > 1 and all(part.isdecimal() for part in parts[:2]) else None
    )


def _matches_apiserver_versions(hosts: Mapping[str, Maybe[HostFacts] | None], versions: dict[str, str]) -> bool:
    """Whether members differ only where their API servers differ too."""
    by_apiserver_version: dict[object, set[str]] = {}
    for name, version in versions.items():
        host = hosts[name]
        answer = host.apiserver if isinstance(host, HostFacts) else None
        by_apiserver_version.setdefault(answer.version if isinstance(answer, Apiserver) else None, set()).add(version)
    return None not in by_apiserver_version and all(len(found) == 1 for found in by_apiserver_version.values())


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
    level_by_percent = {_STOP_AT: Level.BLOCKER, _WARN_AT: Level.WARN}
    left = [node.name for node in facts.control_planes]
    for percent, level in level_by_percent.items():
        full = {name: quota for name in left if (quota := _quota_if_filled(facts.hosts.get(name), percent))}
        left = [name for name in left if name not in full]
        if full:
            quotas = sorted({f"{quota / _GIB:.3g} GiB" for quota in full.values()})
            message = f"the etcd database uses {percent} % or more of its quota of {' or '.join(quotas)}"
            yield Finding(level, f"{message} on {', '.join(full)}", fix=_FIX)


def _quota_if_filled(host: object, percent: int) -> int:
    """The member's quota if at least this percentage of it is used, otherwise 0."""
    etcd = host.etcd if isinstance(host, HostFacts) else None
    if not isinstance(etcd, Etcd) or etcd.quota < 0:
        return 0
    quota = etcd.quota or _DEFAULT
    return quota if etcd.db_size * _PERCENT >= quota * percent else 0


# since v1.36 kubeadm gives every etcd the flags --feature-gates and --watch-progress-notify-interval, which only etcd
# 3.6 and later know: see getEtcdCommand in cmd/kubeadm/app/phases/etcd/local.go
_FLAGS_GIVEN_BY, _FLAGS_SINCE = 36, Version(3, 6, 0)


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config",),
    on_nodes=("etcd", "external_etcd"),
    only_upgrades=True,
)
def etcd_minimum(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every etcd member is new enough for the etcd that the upgrade installs.

    If etcd is upgraded to 3.6 from a version below 3.5.26, members that were removed long ago can reappear and break
    quorum (https://etcd.io/blog/2025/zombie_members_upgrade/), but kubeadm 1.33 installs 3.5.24 and does not check for
    this. Similarly, etcd 3.7 requires 3.6.11, but kubeadm 1.36 installs 3.6.8. If every control plane can pull a newer
    patch release of the running etcd minor version, the plan upgrades all members to it at the start of the hop that
    needs it. If `etcd.local.imageTag` pins etcd to its current minor version, etcd is not upgraded and nothing is
    reported. An external etcd is not upgraded either, so its findings are only information for whoever upgrades it.
    """
    current = facts.kubeadm_config.kubernetes_version
    rules = [(found.minor, found.etcd) for found in rules_between(current, context.target) if found.etcd]
    stacked = facts.kubeadm_config.etcd == "stacked"
    if stacked:
        yield from _pinned(facts, context)
    for minor, rule in rules:
        if stacked:
            yield from _members(facts, rule, minor, _planned_tag(rule, minor, context))
        else:
            yield from _external_members(facts, rule, minor)


def _pinned(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    tag = facts.kubeadm_config.etcd_image_tag
    version = etcd_version(tag)
    if version is not None and version < _FLAGS_SINCE and context.target.minor >= _FLAGS_GIVEN_BY:
        yield Finding(
            Level.BLOCKER,
            f"etcd.local.imageTag in kubeadm-config pins etcd to {tag}, but kubeadm v1.{_FLAGS_GIVEN_BY} and later "
            f"pass flags that require etcd {_FLAGS_SINCE.bare} or later, so etcd would not start",
            fix="upgrade every member to 3.5.26 or later, then remove the tag so that kubeadm installs the next etcd "
            "version: kubectl -n kube-system edit cm kubeadm-config",
        )


def _planned_tag(rule: EtcdRule, minor: str, context: CheckContext) -> Maybe[str]:
    """The etcd tag that the plan installs first. Unknown, with the reason, if there is none or it is too old."""
    tag = context.etcd_tags.get(minor, Unknown("it has no replace-etcd step"))
    if isinstance(tag, Unknown):
        return tag
    version = etcd_version(tag)
    enough = version is not None and rule.minimum <= version and version.line == rule.minimum.line
    return tag if enough else Unknown(f"it upgrades the members only to {tag}")


def _members(facts: Facts, rule: EtcdRule, minor: str, planned: Maybe[str]) -> Iterator[Finding]:
    for name, etcd, version in facts.upgraded_etcd:  # nodes-reachable and node-answers report the others
        if version is None:
            message = (
                f"etcd's version is {etcd.version!r}: could not check whether it can be upgraded to v{minor}'s etcd"
            )
            yield Finding(Level.BLOCKER, message, name, f"it needs at least {rule.minimum.bare}; {rule.source}")
        else:
            yield from _too_old(name, version, rule, minor, planned)


def _too_old(node: str, version: Version, rule: EtcdRule, minor: str, planned: Maybe[str]) -> Iterator[Finding]:
    if version < rule.minimum:
        message = (
            f"etcd is at {version.bare}, but the upgrade to v{minor} requires {rule.minimum.bare} first: {rule.why}"
        )
        if isinstance(planned, Unknown):
            fix = (
                f"{_manual_fix(version, rule, minor)}. The plan does not do this for you: {planned.reason}; "
                f"{rule.source}"
            )
            yield Finding(Level.BLOCKER, message, node, fix)
        else:
            later = "" if version.line == rule.minimum.line else f", at the start of the hop to v{minor}"
            fix = f"the plan first upgrades every member to {planned}, one at a time{later}; {rule.source}"
            yield Finding(Level.WARN, message, node, fix)
    elif rule.better and version < rule.better:
        message = (
            f"etcd is at {version.bare}; its maintainers recommend {rule.better.bare} before the upgrade to v{minor}"
        )
        yield Finding(Level.WARN, message, node, f"{_manual_fix(version, rule, minor)}; {rule.source}")


def _manual_fix(version: Version, rule: EtcdRule, minor: str) -> str:
    wanted = (rule.better or rule.minimum).bare
    if version.minors_above(rule.minimum) < 0:
        return f"upgrade the cluster to the minor version before v{minor} first, then upgrade every member to {wanted}"
    return (
        f"set etcd.local.imageTag to {wanted}-0 or later in kubeadm's ClusterConfiguration and run a patch upgrade of "
        "the current minor version, which upgrades every member; then remove the tag and plan again"
    )


def _external_members(facts: Facts, rule: EtcdRule, minor: str) -> Iterator[Finding]:
    reported: set[str] = set()
    for host in facts.hosts.values():
        endpoints = host if isinstance(host, Unknown) else host.external_etcd
        for endpoint in () if isinstance(endpoints, Unknown) else endpoints:
            version = etcd_version(endpoint.version)
            # node-answers reports endpoints without a version
            if version is None or version >= rule.minimum or endpoint.url in reported:
                continue
            reported.add(endpoint.url)
            message = (
                f"the external etcd at {endpoint.url} is at {version.bare}; upgrade it to {rule.minimum.bare} before "
                f"you upgrade it to the etcd version of v{minor}"
            )
            yield Finding(Level.INFO, message, fix=rule.source)
