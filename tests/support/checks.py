"""Change the facts of single nodes, and run a check on them."""

from collections.abc import Iterator
from dataclasses import fields, replace
from functools import wraps
from typing import Any

from kubectl_upgrade.checks import CHECKS
from kubectl_upgrade.checks.base import Check, CheckContext, Finding
from kubectl_upgrade.model.cluster.etcd import Etcd
from kubectl_upgrade.model.cluster.kubeadm_config import AddOns
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.system import FreeSpace, System
from kubectl_upgrade.model.versions import Version

TARGET = Version.parse("v1.35.4")


def held_to_declaration(check: Check) -> Any:
    """The check's function; it fails when it reads a fact or finds something that the check does not declare."""
    judge = check.judge

    @wraps(judge)
    def held(facts: Facts, context: CheckContext) -> Iterator[Finding]:
        hosts = {
            name: _only(host, (*check.on_nodes, "asked"), check.name) if isinstance(host, HostFacts) else host
            for name, host in facts.hosts.items()
        }
        for finding in judge(_only(replace(facts, hosts=hosts), (*check.reads, "hosts"), check.name), context):
            assert finding.level in check.levels, f"{check.name} does not declare the level {finding.level}"
            assert finding.waivable or check.mandatory or check.partly_mandatory, f"{check.name} is partly mandatory"
            yield finding

    return held


def _only(facts: Any, declared: tuple[str, ...], check: str) -> Any:
    """A copy of these facts, of which only the declared ones can be read."""
    names = {field.name for field in fields(facts)}

    class Declared(type(facts)):  # type: ignore[misc]
        def __getattribute__(self, name: str) -> Any:
            assert name in declared or name not in names, f"{check} reads {name}, but does not declare it"
            return super().__getattribute__(name)

    return Declared(**{name: getattr(facts, name) for name in names})


def host_of(facts: Facts, name: str) -> HostFacts:
    host = facts.hosts[name]
    assert isinstance(host, HostFacts)
    return host


def with_host(facts: Facts, name: str, **changes: Any) -> Facts:
    return replace(facts, hosts={**facts.hosts, name: replace(host_of(facts, name), **changes)})


def with_etcd(facts: Facts, name: str, **changes: Any) -> Facts:
    etcd = host_of(facts, name).etcd
    assert isinstance(etcd, Etcd)
    return with_host(facts, name, etcd=replace(etcd, **changes))


def with_system(facts: Facts, name: str, **changes: Any) -> Facts:
    system = host_of(facts, name).system
    assert isinstance(system, System)
    return with_host(facts, name, system=replace(system, **changes))


def free_space(**mib: int) -> tuple[FreeSpace, ...]:
    """Free space by folder, each folder on its own file system."""
    folders = {"keep": "/var/lib/upgrade-cp", "usr": "/usr/bin", "images": "/var/lib/containerd"}
    folders |= {"kubeadm": "/etc/kubernetes/tmp", "backups": "/var/backups/upgrade-cp"}
    return tuple(FreeSpace(folder=folder, mount=folder, mib=mib.get(key, 9999)) for key, folder in folders.items())


def with_etcd_versions(facts: Facts, **versions: str) -> Facts:
    for name, version in versions.items():
        facts = with_etcd(facts, name, version=version)
    return facts


def with_add_ons(facts: Facts, **changes: Any) -> Facts:
    assert isinstance(facts.add_ons, AddOns)
    return replace(facts, add_ons=replace(facts.add_ons, **changes))


def findings_of(facts: Facts, check: str, target: Version | str = "v1.35.4", **context: Any) -> list[Finding]:
    """Run a check on these facts. `context` has other fields of CheckContext."""
    return list(CHECKS[check].judge(facts, CheckContext(Version.parse(str(target)), **context)))


def messages_of(facts: Facts, check: str, target: Version | str = "v1.35.4", **context: Any) -> list[str]:
    """Run a check. Returns `NODE: MESSAGE` for each finding, or only the message if it is about no node."""
    return [_text(finding) for finding in findings_of(facts, check, target, **context)]


def results_of(facts: Facts, check: str, target: Version | str = "v1.35.4", **context: Any) -> list[str]:
    """Run a check. Returns `LEVEL NODE: MESSAGE` for each finding."""
    return [f"{finding.level.value} {_text(finding)}" for finding in findings_of(facts, check, target, **context)]


def levels_of(facts: Facts, check: str, target: str) -> list[tuple[str, str | None]]:
    """Run a check. Returns the level and the node of each finding."""
    return [(finding.level.value, finding.node) for finding in findings_of(facts, check, target)]


def found(facts: Facts, check: str, short_run_id: str = "") -> list[tuple[str, str]]:
    """Run a check. Returns the level and `NODE: MESSAGE` of each finding."""
    return [(finding.level.value, _text(finding)) for finding in findings_of(facts, check, short_run_id=short_run_id)]


def _text(finding: Finding) -> str:
    return f"{finding.node}: {finding.message}" if finding.node else finding.message
