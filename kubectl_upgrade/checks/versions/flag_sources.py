"""Finds the files and ConfigMaps that give components their flags and feature gates."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from kubectl_upgrade.checks.base import CheckContext, Finding, Level
from kubectl_upgrade.model.cluster.nodes import NodeObject
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.configuration import ComponentFlags
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import rules_between
from kubectl_upgrade.rules.replacements import needed_replacements
from kubectl_upgrade.rules.rule_types import ReplacedFlag, Rules

LOWEST_VERSION = Version(0, 0, 0)
_KUBEADMS_OWN = "/var/lib/kubelet/kubeadm-flags.env"
KUBELET_CONFIG = "/var/lib/kubelet/config.yaml"
_PATCHES = "/etc/kubernetes/patches/"
# kubeadm rewrites these, from its ConfigMaps and the patches
_REWRITTEN = ("/etc/kubernetes/manifests/", KUBELET_CONFIG)


@dataclass(frozen=True, slots=True, kw_only=True)
class Place:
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
        """The finding for a setting here that `minor` no longer accepts.

        `what` names the setting, such as `flag --x`, and `did` says what that minor did to it.
        """
        component, place = self.given.component, self.given.place
        message = f"{place} gives {component} the {what}, which v{minor} {did}"
        if self.rewritten:
            return Finding(Level.INFO, f"{message}: kubeadm regenerates the file without it", self.node, source)
        if self.pinned:
            message += f"; it is pinned to {self.pinned}, which may still accept that"
            return Finding(Level.WARN, message, self.node, f"{fix or 'remove it there'}; {source}")
        message += ": kubeadm would refuse it" if component == "kubeadm" else f": no {component} would start with it"
        return Finding(Level.BLOCKER, message, self.node, f"{fix or 'remove it there'}; {source}")


def places_of(facts: Facts, context: CheckContext) -> Iterator[Place]:
    """Every place with settings of a component. kubeadm's ConfigMaps must meet all rules up to the target: settings
    that broke an earlier upgrade may have been removed on the nodes alone. A kubelet's own files must meet the rules
    between its version and the target.
    """
    ever = rules_between(LOWEST_VERSION, context.target)
    kept = [*in_config_maps(facts)]
    tag = facts.kubeadm_config.etcd_image_tag
    pins = {} if tag == "none" else {"etcd": tag}
    replaced = needed_replacements(facts.kubeadm_config, facts.effective_version, context.target)
    for given in kept:
        yield Place(given=given, rules=ever, pinned=pins.get(given.component, ""), replaced=replaced)
    for node, everything in on_nodes(facts):
        patches = [given for given in everything if given.place.startswith(_PATCHES)]
        for given in everything:
            if given.place.startswith(_REWRITTEN):
                rest = _without(given, [*kept, *patches])
                yield Place(given=rest, rules=ever, node=node.name, rewritten=True)
            elif given.place.startswith(_PATCHES):
                yield Place(given=given, rules=ever, node=node.name, pinned=pins.get(given.component, ""))
            else:
                met = rules_between(node.kubelet, context.target)
                yield Place(given=given, rules=met, node=node.name, cleaners=_cleaners(facts, context, node, given))


def in_config_maps(facts: Facts) -> Iterator[ComponentFlags]:
    """The settings in kubeadm-config, kubelet-config and the ConfigMap kube-proxy."""
    for given in facts.kubeadm_config.given:
        yield replace(given, place=f"ConfigMap kubeadm-config ({given.place})")
    for name, answer in facts.configured.items():
        if isinstance(answer, ComponentFlags):
            yield replace(answer, place=f"ConfigMap {name} ({answer.place})")


def on_nodes(facts: Facts) -> Iterator[tuple[NodeObject, tuple[ComponentFlags, ...]]]:
    """The settings in the files of each node that has reported them."""
    for node in facts.nodes:
        host = facts.host_of(node.name)
        if not isinstance(host.flags, Unknown):
            yield node, host.flags


def is_rewritten_on_node(given: ComponentFlags) -> bool:
    """Is this one of the files that kubeadm writes in an upgrade? All others belong to the operator."""
    return given.place == _KUBEADMS_OWN or given.place.startswith(_REWRITTEN)


def _without(given: ComponentFlags, others: Sequence[ComponentFlags]) -> ComponentFlags:
    """The settings in `given` that none of the `others` has for the same component."""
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
    since = facts.effective_version if node.control_plane else node.kubelet
    hops = rules_between(since, context.target)
    return frozenset({context.target.line.removeprefix("v"), *(rules.minor for rules in hops)})
