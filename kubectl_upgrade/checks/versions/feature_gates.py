"""The check of feature gates that newer minors have removed or locked."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import chain, islice

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.checks.versions.flag_sources import (
    KUBELET_CONFIG,
    LOWEST_VERSION,
    Place,
    is_rewritten_on_node,
    places_of,
)
from kubectl_upgrade.decisions.kept_settings import changed_kubelets
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.configuration import ComponentFlags
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import rules_between
from kubectl_upgrade.rules.gates import droppable_gates
from kubectl_upgrade.rules.rule_types import OWN_GATES, RemovedGate


@Check(
    levels=(Level.BLOCKER, Level.WARN, Level.INFO),
    reads=("kubeadm_config", "nodes", "static_pods", "configured", "kubelet_config_changed", "kubelet_config_uploaded"),
    on_nodes=("flags", "kubelet_settings"),
    only_upgrades=True,
)
def removed_feature_gates(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """No component is given a feature gate that the target has removed, or has locked to the other value.

    Some minors after a feature is stable its gate is removed, and a component that is given an unknown gate exits
    with `unrecognized feature gate` (k8s.io/component-base/featuregate). So a gate that was set years ago stops the new
    API server, or every kubelet and kube-proxy, one by one. Before that the gate is locked, and no component starts
    with the other value: 1.35 locks ExecProbeTimeout, which many clusters have turned off since 1.20
    (https://github.com/kubernetes/kubernetes/pull/134635).

    A gate with the value that becomes permanent is dropped in the hop that removes it: from kubeadm's ConfigMaps
    (`replace-flags`), and from the manifests, config.yaml and kubeadm-flags.env (`keep-settings`). It still blocks in
    your own files, such as /etc/default/kubelet or a patch, and the finding says when removing it changes nothing.
    """
    for name, answer in facts.configured.items():
        if isinstance(answer, Unknown) and rules_between(facts.kubeadm_config.kubernetes_version, context.target):
            message = f"feature gates in ConfigMap {name} could not be read, so it is not known whether {name}"
            fix = f"fix it: kubectl -n kube-system edit cm {name}"
            yield Finding(Level.BLOCKER, f"{message} {context.target.line} would start: {answer.reason}", fix=fix)
    kubelets = {node.name: node.kubelet for node in facts.nodes}
    edited = {
        node for node, _, edits in changed_kubelets(facts) for edit in edits if edit.what == "kubelet/featureGates"
    }
    # removed-flags reports the nodes whose settings could not be read
    for original in places_of(facts, context):
        # a plan keeps this manual edit
        is_kept = original.given.place == KUBELET_CONFIG and original.node in edited
        place = replace(original, rewritten=False) if is_kept else original
        running = kubelets[place.node] if place.node and place.given.component == "kubelet" else facts.effective_version
        # a new Machine gets its files from its template
        is_ours = not place.node or (is_rewritten_on_node(place.given) and place.node not in context.machine_nodes)
        dropped = (
            {removal.gate for removal in droppable_gates(place.given, running, context.target)} if is_ours else set()
        )
        for gate in place.given.gates:
            if gate not in dropped or gate in context.missed_gates:
                # a removed gate was locked before: report only the removal
                yield from islice(chain(_gone(place, gate, running), _locked(place, gate)), 1)
            elif place.node not in context.left_out:
                yield _dropped(place, gate)


def has_refused_gate(given: ComponentFlags, current: Version, target: Version) -> bool:
    """Would the target refuse one of these gates, other than those that a plan from `current` drops?"""
    place = Place(given=given, rules=rules_between(LOWEST_VERSION, target))
    left = set(given.gates) - {removal.gate for removal in droppable_gates(given, current, target)}
    return any(any(_removals(place, gate)) or any(_locked(place, gate)) for gate in left)


def _removals(place: Place, gate: str) -> Iterator[tuple[str, RemovedGate]]:
    for rules in place.rules:
        for removed in rules.removed_gates:
            if removed.gate == gate and removed.is_read_by(place.given.component):
                yield rules.minor, removed


def _dropped(place: Place, gate: str) -> Finding:
    minor, removed = next(_removals(place, gate))
    message = (
        f"{place.given.place} gives {place.given.component} the feature gate {removed.setting}, which v{minor} makes "
        "permanent: the plan drops the gate when it reaches that version"
    )
    return Finding(Level.INFO, message, place.node, removed.source)


def _gone(place: Place, gate: str, running: Version) -> Iterator[Finding]:
    for minor, removed in _removals(place, gate):
        yield place.finding(f"feature gate {gate}", minor, removed.source, _advice(place, removed, minor, running))


def _advice(place: Place, removed: RemovedGate, minor: str, running: Version) -> str:
    """Say when the gate can be removed safely.

    Never advise removing a gate while the running version would then behave differently.
    """
    gone = Version.parse(f"{minor}.0")
    if running.minors_above(gone) >= 0:
        return "remove it there"
    if removed.value is None:
        return f"read in the release notes of v{minor} what replaces the gate, then remove it there"
    # the gate is set to the opposite of the value that becomes permanent
    if removed.value is (removed.gate in place.given.off):
        return f"v{minor} always behaves as with {removed.setting}: make sure that this suits you, then remove it there"
    last = Version(gone.major, gone.minor - 1, 0)
    safe = Version.parse(f"{removed.default_since}.0") if removed.default_since else last
    if running.minors_above(safe) < 0:
        stop = safe.line if safe == last else f"any version from {safe.line} to {last.line}"
        return f"keep it for now, because {running.line} needs it: first upgrade to {stop}, then remove it there"
    if removed.default_since:
        return f"remove it there, which changes nothing because {running.line} has this value by default"
    return f"remove it there immediately before the upgrade, because {running.line} needs it and v{minor} does not"


def _locked(place: Place, gate: str) -> Iterator[Finding]:
    """Report the gate if it is set to a value that one of the place's minor versions no longer allows."""
    value = gate not in place.given.off
    for rules in place.rules:
        for locked in rules.locked_gates:
            if locked.gate == gate and locked.value is not value and place.given.component not in OWN_GATES:
                did = f"locked to {str(locked.value).lower()}"
                setting = f"feature gate {gate}={str(value).lower()}"
                yield place.finding(setting, rules.minor, locked.source, _before_removing(place, gate), did=did)


def _before_removing(place: Place, gate: str) -> str:
    """Advice for a gate that works around a defect; empty for any other."""
    if any(rules.cri_dockerd and rules.cri_dockerd.gate == gate for rules in place.rules):
        return "remove it there, but only when no node needs it for `kubectl exec` with cri-dockerd"
    return ""
