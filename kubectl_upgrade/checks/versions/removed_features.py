"""Checks of what newer minors have removed, and of what their release notes ask for."""

from collections.abc import Iterator
from itertools import islice, product

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering_nodes
from kubectl_upgrade.checks.nodes.kubelets import next_setting
from kubectl_upgrade.checks.versions.feature_gates import has_refused_gate
from kubectl_upgrade.checks.versions.flag_sources import LOWEST_VERSION, Place, on_nodes, places_of
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.configuration import ComponentFlags
from kubectl_upgrade.model.host.system import Host
from kubectl_upgrade.model.names import MANIFESTS_FOLDER
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import notes_between, rules_between
from kubectl_upgrade.rules.rule_types import Note


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "nodes", "static_pods", "configured"),
    on_nodes=("flags",),
    only_upgrades=True,
)
def removed_flags(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No component uses a flag that the target version has removed.

    The kubelet of 1.35 does not start with --pod-infra-container-image. kubeadm removes that flag only from its own
    kubeadm-flags.env (https://github.com/kubernetes/kubernetes/pull/133779), so a kubelet that gets it from
    /etc/default/kubelet crash-loops after the upgrade. Flags in kubeadm-config end up in every new manifest;
    a plan replaces those that have a known successor (`replace-flags`).
    """
    for node, reason in _unread(facts, context):
        message = f"could not read the kubelet's flags, so it is not known whether kubelet {context.target.line}"
        fix = "fix that, or check the flags on the node yourself and waive this"
        yield Finding(Level.BLOCKER, f"{message} would start: {reason}", node.name, fix)
    for place in places_of(facts, context):
        replaced = {rule.flag: rule for rule in place.replaced if rule.component == place.given.component}
        for flag in place.given.flags:
            if flag in replaced:
                message = f"{place.given.place}: the plan replaces --{flag} with {replaced[flag].successor}"
                yield Finding(Level.INFO, message, fix=replaced[flag].source)
            else:
                yield from islice(_removals(place, flag), 1)


def _removals(place: Place, flag: str) -> Iterator[Finding]:
    """Yield a finding for each minor that has removed the flag, lowest first, unless the upgrade cleans it up."""
    for rules in place.rules:
        for removed in rules.removed_flags:
            ours = removed.component == place.given.component and removed.matches(flag)
            if ours and removed.cleaned_by not in place.cleaners:
                successors = (rule for rule in rules.replaced_flags if rule.name == f"{removed.component}/{flag}")
                fix = next((f"replace it with {rule.successor}" for rule in successors), removed.fix)
                yield place.finding(f"flag --{flag}", rules.minor, removed.source, fix)


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "nodes", "static_pods", "configured"),
    on_nodes=("flags",),
    only_upgrades=True,
)
def removed_admission_plugins(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No API server enables or disables an admission plugin that the target version has removed.

    1.30 removed SecurityContextDeny and 1.31 PersistentVolumeLabel
    (https://github.com/kubernetes/kubernetes/pull/124505). An API server does not start if a flag names an unknown
    plugin, even to disable it. kubeadm then waits five minutes before it restores the old manifest.
    """
    for place in places_of(facts, context):
        for plugin, rules in product(place.given.plugins, place.rules):
            for removed in rules.removed_admission_plugins:
                if removed.plugin == plugin:
                    yield place.finding(f"admission plugin {plugin}", rules.minor, removed.source)


@Check(
    levels=(Level.WARN, Level.INFO),
    reads=("kubeadm_config", "kubelet_values", "nodes", "static_pods", "configured"),
    on_nodes=("host", "flags", "kubelet_config"),
    only_upgrades=True,
)
def upgrade_notes(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The release notes require no manual work for this cluster.

    Release notes begin with what you have to do before an upgrade. For example, kubeadm 1.36 no longer mounts the
    directory of flex volumes (https://github.com/kubernetes/kubernetes/pull/136423): if the controller manager still
    looks there, volumes no longer attach. A note is a warning if flags, settings or operating systems suggest that it
    concerns the cluster. It is informational if nothing shows which clusters it concerns.
    """
    for note in notes_between(facts.kubeadm_config.kubernetes_version, context.target):
        if not note.conditions or _concerns(note, facts, context):
            level = Level.WARN if note.conditions else Level.INFO
            yield Finding(level, f"since {note.since} {note.what}", fix=f"{note.fix}; {note.source}")


def _concerns(note: Note, facts: Facts, context: CheckContext) -> bool:
    """Whether the cluster has the kubelet setting, operating system or flag that the release note is about."""
    if note.setting:
        return _has_setting(note, facts, context)
    if note.systems:
        hosts = (answer.host for answer in facts.known_hosts.values())
        return any(isinstance(host, Host) and host.os_id in note.systems for host in hosts)
    places = [place for place in places_of(facts, context) if place.given.component == note.component]
    # a flag that names a directory has no effect while that directory is empty on every node
    in_manifests = [it for _, given in on_nodes(facts) for it in given if it.place.startswith(MANIFESTS_FOLDER)]
    empty = {note.flag in it.empty_directories for it in in_manifests if note.flag in it.flags}
    return empty != {True} and any(note.flag in place.given.flags for place in places)


def _has_setting(note: Note, facts: Facts, context: CheckContext) -> bool:
    """Whether a kubelet will have the note's setting, `name` or `name: value`, without the gate that exempts it."""
    name, _, wanted = note.setting.partition(": ")
    kubelets = (place for place in places_of(facts, context) if place.given.component == "kubelet")
    # None for kubelet-config, which applies to every node
    with_gate = {place.node for place in kubelets if note.unless_gate in place.given.gates and not place.rewritten}
    for node, host in answering_nodes(facts):
        value = next_setting(host, context, name, facts.kubelet_values.get(name, "")).value
        if value and wanted in {"", value} and with_gate.isdisjoint({None, node.name}):
            return True
    return False


def refused_flags(given: ComponentFlags, current: Version, target: Version) -> set[str]:
    """The flags with which the target would not start, because of their names or their values.

    Feature gates that a plan from `current` drops do not count.
    """
    place = Place(given=given, rules=rules_between(LOWEST_VERSION, target))
    refused = {flag for flag in given.flags if any(_removals(place, flag))}
    if has_refused_gate(given, current, target):
        refused.add("feature-gates")
    if any(removed.plugin in given.plugins for rules in place.rules for removed in rules.removed_admission_plugins):
        refused |= {"enable-admission-plugins", "disable-admission-plugins"}
    return refused


def _unread(facts: Facts, context: CheckContext) -> Iterator[tuple[NodeObject, str]]:
    """Nodes whose flags could not be read, with the reason, if a rule applies to their kubelets."""
    for node in facts.nodes:
        host = facts.host_of(node.name)
        if host.flags == NOT_ASKED:
            continue  # nodes-reachable reports it, or this node is not asked
        if isinstance(host.flags, Unknown) and rules_between(node.kubelet, context.target):
            yield node, host.flags.reason
