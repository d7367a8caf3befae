"""One cluster's row in the table of a fleet: its support, certificates, runtime and backup, and its blockers."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime
from typing import Literal, NamedTuple

from kubectl_upgrade.checks import CheckResult, blockers
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.certificates import Certificates
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.operations.plan import CheckedUpgrade
from kubectl_upgrade.planner.selection.backups import backups_of
from kubectl_upgrade.rules import known_minors, rules_for
from kubectl_upgrade.text.formatting import natural_sort_key, visible

type State = Literal["ready", "blocked", "incomplete", "unreachable", "invalid"]


class Support(NamedTuple):
    """The end of life of a minor version."""

    date: str
    source: str
    ended: bool
    exact: bool
    """False for a minor that is older than all known ones; `date` is then that of the oldest"""


class Expiry(NamedTuple):
    """The certificate that expires first."""

    at: datetime
    name: str
    node: str
    expired: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterCheck:
    """What `check` has found out about one cluster of many. Fields that could not be read are None or empty."""

    state: State
    message: str = ""
    """why the checks could not run"""
    name: str = ""
    version: Version | None = None
    oldest: Version | None = None
    """the oldest version of an API server or kubelet, which decides about support"""
    support: Support | None = None
    certificate: Expiry | None = None
    runtimes: tuple[str, ...] = ()
    backup: datetime | None = None
    unread: tuple[str, ...] = ()
    """control planes whose certificates or backups could not be read"""
    target: Version | None = None
    results: tuple[CheckResult, ...] = ()
    """all but those that passed"""


def check_from_facts(facts: Facts, now: datetime) -> ClusterCheck:
    """The columns that need no target version. The cluster is `incomplete` until `with_checks` has its results."""
    oldest = min((facts.effective_version, *(node.kubelet for node in facts.nodes)))
    backups = backups_of(facts.hosts, [node.name for node in facts.control_planes])
    made = [
        backup.made for own in backups.values() if not isinstance(own, Unknown) for backup in own if backup.complete
    ]
    certificates = dict(_certificates(facts))
    return ClusterCheck(
        state="incomplete",
        name=visible(facts.kubeadm_config.cluster_name),
        version=facts.kubeadm_config.kubernetes_version,
        oldest=oldest,
        support=support_of(oldest, now.date()),
        certificate=min((expiry for item in certificates.items() for expiry in _expiries(*item)), default=None),
        runtimes=tuple(sorted({visible(node.runtime) for node in facts.nodes if node.runtime}, key=natural_sort_key)),
        backup=_time(max(made)) if made else None,
        unread=tuple(name for name, own in backups.items() if isinstance(own, Unknown) or name not in certificates),
    )


def with_checks(cluster: ClusterCheck, checked: CheckedUpgrade) -> ClusterCheck:
    """Add the target and the results. The state corresponds to the exit code of `check` for this cluster alone."""
    results = tuple(check for check in checked.check_results if check.result != "pass")
    error = checked.intermediate_error
    state: State = "incomplete" if any(check.result == "unknown" for check in results) else "ready"
    return replace(
        cluster,
        state="blocked" if error or blockers(results) else state,
        message=error.message if error else "",
        target=checked.target,
        results=results,
    )


def support_of(version: Version, today: date) -> Support | None:
    """None for a minor that is newer than the rules."""
    first = Version.parse(f"v{known_minors()[0]}.0")
    is_older = first.minors_above(version) > 0
    rules = rules_for(first if is_older else version)
    if rules is None or (end := rules.end_of_life) is None:
        return None
    return Support(end.date, end.source, ended=end.date < today.isoformat(), exact=not is_older)


def _certificates(facts: Facts) -> Iterator[tuple[str, Certificates]]:
    for name, host in facts.hosts.items():
        if isinstance(host, HostFacts) and isinstance(host.certificates, Certificates):
            yield name, host.certificates


def _expiries(node: str, pki: Certificates) -> Iterator[Expiry]:
    """A kubelet rotates its client certificate, so that one counts only once it has expired."""
    ends = [(cert.ends, cert.name) for cert in pki.certificates if cert.name != "kubelet" or cert.ends <= pki.now]
    ends += [(authority.ends, authority.name) for authority in pki.authorities]
    return (Expiry(_time(end), name, node, expired=end <= pki.now) for end, name in ends)


def _time(seconds: int) -> datetime:
    return datetime.fromtimestamp(seconds, UTC)
