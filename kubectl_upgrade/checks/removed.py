"""Checks of what newer minors have removed, and of what their release notes ask for."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain, islice, product

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, answering
from kubectl_upgrade.checks.kubelets import next_setting
from kubectl_upgrade.model.configuration import ComponentFlags
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.names import MANIFESTS_FOLDER
from kubectl_upgrade.model.nodes import NodeObject
from kubectl_upgrade.model.system import Host
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import notes_between, rules_between
from kubectl_upgrade.rules.replacements import needed_replacements
from kubectl_upgrade.rules.rule_types import Note, ReplacedFlag, Rules


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "nodes", "static_pods", "configured"),
    on_nodes=("flags",),
    only_upgrades=True,
)
def removed_flags(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No component is given a flag that the target has removed.

    The kubelet of 1.35 does not start with --pod-infra-container-image. kubeadm removes that flag only from its own
    kubeadm-flags.env (https://github.com/kubernetes/kubernetes/pull/133779), so a kubelet that gets it from
    /etc/default/kubelet crash-loops after the upgrade. Flags in kubeadm-config end up in every new manifest;
    a plan replaces those that have a known successor (`replace-flags`).
    """
    for node, reason in _unread(facts, context):
        message = f"could not read the kubelet's flags, so it is not known whether kubelet {context.target.line}"
        fix = "fix that, or check the flags on the node yourself and waive this"
        yield Finding(Level.BLOCKER, f"{message} would start: {reason}", node.name, fix)
    for place in _places(facts, context):
        replaced = {rule.flag: rule for rule in place.replaced if rule.component == place.given.component}
        for flag in place.given.flags:
            if flag in replaced:
                message = f"{place.given.place}: the plan replaces --{flag} with {replaced[flag].successor}"
                yield Finding(Level.INFO, message, fix=replaced[flag].source)
            else:
                yield from islice(_removals(place, flag), 1)


def _removals(place: _Place, flag: str) -> Iterator[Finding]:
    """By the minors that have removed the flag, lowest first."""
    for rules in place.rules:
        for removed in rules.removed_flags:
            ours = removed.component == place.given.component and removed.matches(flag)
            if ours and removed.cleaned_by not in place.cleaners:
                successors = (one for one in rules.replaced_flags if one.name == f"{removed.component}/{flag}")
                fix = next((f"replace it with {one.successor}" for one in successors), removed.fix)
                yield place.finding(f"flag --{flag}", rules.minor, removed.source, fix)


# they have feature gates of their own
_OWN_GATES = frozenset({"etcd", "kubeadm"})


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "nodes", "static_pods", "configured"),
    on_nodes=("flags",),
    only_upgrades=True,
)
def removed_feature_gates(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No component is given a feature gate that the target has removed, or has locked to the other value.

    Some minors after a feature is stable its gate is removed, and a component that is given an unknown gate exits
    with `unrecognized feature gate` (k8s.io/component-base/featuregate). So a gate that was set years ago stops the new
    API server, or every kubelet and kube-proxy, one by one. Before that the gate is locked, and no component starts
    with the other value: 1.35 locks ExecProbeTimeout, which many clusters have turned off since 1.20
    (https://github.com/kubernetes/kubernetes/pull/134635).
    """
    for name, answer in facts.configured.items():
        if isinstance(answer, Unknown) and rules_between(facts.kubeadm_config.kubernetes_version, context.target):
            message = f"feature gates in ConfigMap {name} could not be read, so it is not known whether {name}"
            fix = f"fix it: kubectl -n kube-system edit cm {name}"
            yield Finding(Level.BLOCKER, f"{message} {context.target.line} would start: {answer.reason}", fix=fix)
    # removed-flags reports the nodes whose settings could not be read
    for place in _places(facts, context):
        for gate in place.given.gates:
            # a removed gate was locked before: report only the removal
            yield from islice(chain(_gone(place, gate), _locked(place, gate)), 1)


def _gone(place: _Place, gate: str) -> Iterator[Finding]:
    component = place.given.component
    for rules in place.rules:
        for removed in rules.removed_gates:
            reads = component in removed.components or (not removed.components and component not in _OWN_GATES)
            if removed.gate == gate and reads:
                yield place.finding(f"feature gate {gate}", rules.minor, removed.source)


def _locked(place: _Place, gate: str) -> Iterator[Finding]:
    value = gate not in place.given.off
    for rules in place.rules:
        for locked in rules.locked_gates:
            if locked.gate == gate and locked.value is not value and place.given.component not in _OWN_GATES:
                did = f"locked to {str(locked.value).lower()}"
                yield place.finding(f"feature gate {gate}={str(value).lower()}", rules.minor, locked.source, did=did)


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "nodes", "static_pods", "configured"),
    on_nodes=("flags",),
    only_upgrades=True,
)
def removed_admission_plugins(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No API server is told to enable or disable an admission plugin that the target has removed.

    1.30 removed SecurityContextDeny and 1.31 PersistentVolumeLabel
    (https://github.com/kubernetes/kubernetes/pull/124505). An API server does not start if a flag names an unknown
    plugin, even to disable it. kubeadm then waits five minutes before it restores the old manifest.
    """
    for place in _places(facts, context):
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
    """Names the manual work from the release notes that may concern this cluster.

    Release notes begin with what you have to do before an upgrade. For example, kubeadm 1.36 no longer mounts the
    directory of flex volumes (https://github.com/kubernetes/kubernetes/pull/136423): if the controller manager still
    looks there, volumes no longer attach. A note is a warning if flags, operating systems or nodes that are not
    drained suggest that it concerns the cluster. It is informational if nothing shows which clusters it concerns.
    """
    for note in notes_between(facts.kubeadm_config.kubernetes_version, context.target):
        if not note.conditions or _concerns(note, facts, context):
            level = Level.WARN if note.conditions else Level.INFO
            yield Finding(level, f"since {note.since} {note.what}", fix=f"{note.fix}; {note.source}")


def _concerns(note: Note, facts: Facts, context: CheckContext) -> bool:
    if note.undrained:
        unaffected = context.machine_nodes | {node.name for node in context.drained(facts.nodes)}
        return any(node.name not in unaffected for node in facts.nodes)
    if note.setting:
        name, _, value = note.setting.partition(": ")
        configured = facts.kubelet_values.get(name, "")
        return any(next_setting(host, context, name, configured).value == value for _, host in answering(facts))
    if note.systems:
        hosts = (answer.host for answer in facts.hosts.values() if isinstance(answer, HostFacts))
        return any(isinstance(host, Host) and host.os_id in note.systems for host in hosts)
    places = [place for place in _places(facts, context) if place.given.component == note.component]
    # a flag that names a directory has no effect while that directory is empty on every node
    on_nodes = [it for _, given in _on_nodes(facts) for it in given if it.place.startswith(MANIFESTS_FOLDER)]
    empty = {note.flag in it.empty_directories for it in on_nodes if note.flag in it.flags}
    return empty != {True} and any(note.flag in place.given.flags for place in places)


_LOWEST_VERSION = Version(0, 0, 0)
_KUBEADMS_OWN = "/var/lib/kubelet/kubeadm-flags.env"
_PATCHES = "/etc/kubernetes/patches/"
# kubeadm rewrites these, from its ConfigMaps and the patches
_REWRITTEN = ("/etc/kubernetes/manifests/", "/var/lib/kubelet/config.yaml")


@dataclass(frozen=True, slots=True, kw_only=True)
class _Place:
    """The settings of one component in one file or ConfigMap, and the rules that apply to them."""

    given: ComponentFlags
    rules: Sequence[Rules]
    node: str | None = None
    rewritten: bool = False
    """kubeadm rewrites this file, and its sources no longer have these settings"""
    pinned: str = ""
    """the image tag at which kubeadm-config holds the component"""
    cleaners: frozenset[str] = frozenset()
    """minors whose kubeadm removes old flags from this file"""
    replaced: tuple[ReplacedFlag, ...] = ()
    """flags that the plan replaces here"""

    def finding(self, what: str, minor: str, source: str, fix: str = "", *, did: str = "removed") -> Finding:
        """`what`: the setting, such as `flag --x`; `did`: what this minor did to it."""
        component, place = self.given.component, self.given.place
        message = f"{place} gives {component} the {what}, which v{minor} {did}"
        if self.rewritten:
            return Finding(Level.INFO, f"{message}: kubeadm regenerates the file without it", self.node, source)
        if self.pinned:
            message += f"; it is pinned to {self.pinned}, which may still accept that"
            return Finding(Level.WARN, message, self.node, f"{fix or 'remove it there'}; {source}")
        message += ": kubeadm would refuse it" if component == "kubeadm" else f": no {component} would start with it"
        return Finding(Level.BLOCKER, message, self.node, f"{fix or 'remove it there'}; {source}")


def refused_flags(given: ComponentFlags, target: Version) -> set[str]:
    """The flags with which the target would not start, because of their names or their values."""
    place = _Place(given=given, rules=rules_between(_LOWEST_VERSION, target))
    found = {flag for flag in given.flags if any(_removals(place, flag))}
    if any(any(chain(_gone(place, gate), _locked(place, gate))) for gate in given.gates):
        found.add("feature-gates")
    if any(removed.plugin in given.plugins for rules in place.rules for removed in rules.removed_admission_plugins):
        found |= {"enable-admission-plugins", "disable-admission-plugins"}
    return found


def _places(facts: Facts, context: CheckContext) -> Iterator[_Place]:
    """Every place with settings of a component. kubeadm's ConfigMaps must meet all rules up to the target: settings
    that broke an earlier upgrade may have been removed on the nodes alone. A kubelet's own files must meet the rules
    between its version and the target.
    """
    ever = rules_between(_LOWEST_VERSION, context.target)
    kept = [*_config_maps(facts)]
    tag = facts.kubeadm_config.etcd_image_tag
    pins = {} if tag == "none" else {"etcd": tag}
    replaced = needed_replacements(facts.kubeadm_config, facts.goes_on_from, context.target)
    for given in kept:
        yield _Place(given=given, rules=ever, pinned=pins.get(given.component, ""), replaced=replaced)
    for node, everything in _on_nodes(facts):
        patches = [given for given in everything if given.place.startswith(_PATCHES)]
        for given in everything:
            if given.place.startswith(_REWRITTEN):
                rest = _without(given, [*kept, *patches])
                yield _Place(given=rest, rules=ever, node=node.name, rewritten=True)
            elif given.place.startswith(_PATCHES):
                yield _Place(given=given, rules=ever, node=node.name, pinned=pins.get(given.component, ""))
            else:
                met = rules_between(node.kubelet, context.target)
                yield _Place(given=given, rules=met, node=node.name, cleaners=_cleaners(facts, context, node, given))


def _unread(facts: Facts, context: CheckContext) -> Iterator[tuple[NodeObject, str]]:
    """Nodes whose flags could not be read, with the reason, if a rule applies to their kubelets."""
    for node in facts.nodes:
        host = facts.hosts.get(node.name)
        if not isinstance(host, HostFacts) or host.flags == NOT_ASKED:
            continue  # nodes-reachable reports it, or this node is not asked
        if isinstance(host.flags, Unknown) and rules_between(node.kubelet, context.target):
            yield node, host.flags.reason


def _config_maps(facts: Facts) -> Iterator[ComponentFlags]:
    for given in facts.kubeadm_config.given:
        yield replace(given, place=f"ConfigMap kubeadm-config ({given.place})")
    for name, answer in facts.configured.items():
        if isinstance(answer, ComponentFlags):
            yield replace(answer, place=f"ConfigMap {name} ({answer.place})")


def _on_nodes(facts: Facts) -> Iterator[tuple[NodeObject, tuple[ComponentFlags, ...]]]:
    for node in facts.nodes:
        host = facts.hosts.get(node.name)
        if isinstance(host, HostFacts) and not isinstance(host.flags, Unknown):
            yield node, host.flags


def _without(given: ComponentFlags, others: Sequence[ComponentFlags]) -> ComponentFlags:
    for other in others:
        if other.component == given.component:
            given = given.without(other)
    return given


def _cleaners(facts: Facts, context: CheckContext, node: NodeObject, given: ComponentFlags) -> frozenset[str]:
    """The minors whose kubeadm removes old flags here. kubeadm cleans only its own kubeadm-flags.env. A control plane
    meets the kubeadm of every minor; a worker may skip one, and then the step clean-kubelet-flags does the same.
    """
    if given.place != _KUBEADMS_OWN:
        return frozenset()
    since = facts.goes_on_from if node.control_plane else node.kubelet
    hops = rules_between(since, context.target)
    return frozenset({context.target.line.removeprefix("v"), *(rules.minor for rules in hops)})
