"""Checks that no client depends on an API version that the target has removed."""

from collections.abc import Iterable, Iterator, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.model.cluster.apiserver import Apiserver, ApiUse
from kubectl_upgrade.model.cluster.workloads import ApiWriter
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.rules import rules_between
from kubectl_upgrade.rules.rule_types import Rules
from kubectl_upgrade.text.formatting import some_of

_GUIDE = "https://kubernetes.io/docs/reference/using-api/deprecation-guide/"


@Check(
    levels=(Level.WARN,),
    reads=("kubeadm_config", "nodes", "api_writers"),
    on_nodes=("apiserver", "deprecated_apis"),
    only_upgrades=True,
)
def removed_apis(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No client uses an API that the target does not serve, and etcd holds no objects that the target cannot read.

    A controller or Helm chart that uses a removed API version fails as soon as the new API server starts. Every API
    server is asked which versions were requested since it started, also those that are not deprecated yet. The
    managedFields of the objects name the clients that wrote them; clients that only read appear in the audit log alone.
    A client may have been updated since, so this only warns. Objects that are stored in a removed alpha version cannot
    be read after the upgrade, not even to delete them.
    """
    if context.target.line == facts.kubeadm_config.kubernetes_version.line:
        return
    between = rules_between(facts.kubeadm_config.kubernetes_version, context.target)
    by_rules = {api.group_version: (rules.minor, api.source) for rules in between for api in rules.removed_apis}
    gone = dict(by_rules)
    stored: set[str] = set()
    # `resource of group/version` → the control planes that have counted requests
    requested: dict[str, dict[str, None]] = {}
    for node, use in _api_use(facts):
        if isinstance(use, Unknown):
            yield Finding(Level.WARN, f"could not read which APIs are in use: {use.reason}", node, _GUIDE)
            continue
        stored |= set(use.stored)
        for api in (*use.deprecated, *use.requested):
            if api.removed_release and _order(api.removed_release) <= (context.target.major, context.target.minor):
                gone.setdefault(api.group_version, (api.removed_release, _GUIDE))
            elif api.group_version not in by_rules:
                continue
            requested.setdefault(f"{api.resource} of {api.group_version}", {})[node] = None
    written = (api for api, writers in facts.api_writers.items() if writers and not isinstance(writers, Unknown))
    for name in dict.fromkeys((*requested, *written)):
        minor, source = gone[name.partition(" of ")[2]]
        uses, fix = _uses(list(requested.get(name, ())), facts.api_writers.get(name, ()))
        yield Finding(Level.WARN, f"v{minor} does not serve {name}: {uses}", fix=f"{fix}; {source}")
    yield from _unreadable(stored, between)


def _api_use(facts: Facts) -> Iterator[tuple[str, Maybe[ApiUse]]]:
    """What each running API server has counted. nodes-reachable and node-answers report the others."""
    for node, host in facts.control_plane_hosts.items():
        if isinstance(host.apiserver, Apiserver) and host.apiserver.ready:
            yield node, host.deprecated_apis


def _uses(nodes: Sequence[str], writers: Maybe[tuple[ApiWriter, ...]]) -> tuple[str, str]:
    """Who uses an API, and what to do about it."""
    uses = [f"it was requested on {some_of(nodes)}"] if nodes else []
    if isinstance(writers, Unknown):
        uses.append(f"its writers are not known: {writers.reason}")
    if isinstance(writers, Unknown) or not writers:
        return "; ".join(uses), "find the client in the audit log and update it"
    by_manager: dict[str, list[ApiWriter]] = {}
    for writer in writers:
        by_manager.setdefault(writer.manager, []).append(writer)
    wrote = []
    for manager, own in by_manager.items():
        last = max(writer.date for writer in own)
        names = some_of(sorted({writer.name for writer in own}))
        wrote.append(f"{manager} wrote {names} with it" + (f" (last on {last})" if last else ""))
    fix = "update these clients or their manifests first"
    if "helm" in by_manager:
        fix += ": Helm cannot upgrade a release whose stored manifest has a removed API"
    return "; ".join((some_of(wrote), *uses)), fix


def _unreadable(stored: set[str], between: Iterable[Rules]) -> Iterator[Finding]:
    for rules in between:
        for api in rules.removed_apis:
            group = api.group_version.partition("/")[0]
            for resource in (f"{name}.{group}" for name in api.stored):
                if resource in stored:
                    message = f"there are {resource}, stored as {api.group_version}: v{rules.minor} cannot read them"
                    fix = f"save them with `kubectl get {resource} -A -o yaml`, and delete them once nothing uses them"
                    fix += f": `kubectl delete {resource} --all -A`; {api.source}"
                    yield Finding(Level.WARN, message, fix=fix)


def _order(minor: str) -> tuple[int, int]:
    """Sort key of `1.32`. Anything else sorts first, so that it is reported."""
    major, _, number = minor.partition(".")
    return (int(major), int(number)) if major.isdecimal() and number.isdecimal() else (0, 0)
