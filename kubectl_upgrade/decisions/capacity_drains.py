"""Finds the nodes whose new kubelet settings may not leave capacity for all their pods. They must be drained, although
their kubelet keeps its minor version.
"""

from kubectl_upgrade.decisions.reconfiguration import new_settings
from kubectl_upgrade.model.cluster.nodes import needs_drain
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.configuration import KubeletSettings
from kubectl_upgrade.model.unknown import NOT_ASKED, Maybe, Unknown
from kubectl_upgrade.model.versions import Version

_NOT_PROBED = Unknown("not probed; plan --probe-workers all compares every worker")


def shrinking_in_upgrade(
    facts: Facts, to: Version, undrained: frozenset[str] = frozenset()
) -> dict[str, Maybe[tuple[str, ...]]]:
    """Node → the settings for which an upgrade has to drain it, as far as the facts show them. `undrained`: the nodes
    that a new minor version alone would not drain.
    """
    changing = (node for node in facts.linux if node.kubelet != to)
    patched = {node.name for node in changing if node.name in undrained or not needs_drain(node.kubelet, to)}
    known = _known(facts)
    shrinking: dict[str, Maybe[tuple[str, ...]]] = {**known, **_not_probed(facts)} if known else {}
    return {name: fields for name, fields in shrinking.items() if name in patched}


def shrinking_in_reconfiguration(facts: Facts) -> dict[str, Maybe[tuple[str, ...]]]:
    """Node → the settings for which a reconfiguration drains it, or why they are unknown. Workers that were not probed
    are drained too, unless other workers were probed and no node loses capacity. Empty in `apply`, which does not read
    the settings of any node.
    """
    # an unreachable node is treated as not probed, because the check nodes-reachable reports it
    by_node = ((node.name, facts.host_of(node.name).kubelet_settings) for node in facts.linux)
    asked = {name: settings for name, settings in by_node if settings != NOT_ASKED}
    if not asked:
        return {}
    unknown = {name: why for name, settings in asked.items() if (why := _why_unknown(settings))}
    known = _known(facts)
    if known or not any(node.name in asked for node in facts.workers):
        unknown |= _not_probed(facts)
    return {**unknown, **known}


def _not_probed(facts: Facts) -> dict[str, Unknown]:
    """The workers whose kubelet settings were not read. Those of Cluster API Machines are omitted: no plan has them."""
    in_place = (node for node in facts.workers if node.name not in facts.machines.owners)
    return {node.name: _NOT_PROBED for node in in_place if facts.host_of(node.name).kubelet_settings == NOT_ASKED}


def _known(facts: Facts) -> dict[str, tuple[str, ...]]:
    """Node → the settings that are known to change and to reduce its capacity, without those that a plan keeps."""
    shrinking = {}
    for name, changes in new_settings(facts):
        settings = facts.host_of(name).kubelet_settings
        if isinstance(settings, KubeletSettings) and not isinstance(changes, Unknown):
            changed = {change.what.removeprefix("kubelet/") for change in changes}
            shrinking[name] = tuple(field for field in settings.shrinking if field in changed)
    return {name: fields for name, fields in shrinking.items() if fields}


def _why_unknown(settings: Maybe[KubeletSettings]) -> Unknown | None:
    """Why the node's settings could not be read or compared; None if they could."""
    differences = settings if isinstance(settings, Unknown) else settings.differences
    return differences if isinstance(differences, Unknown) else None
