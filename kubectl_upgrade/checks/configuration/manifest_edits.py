"""Decides which manual edits of static pod manifests an upgrade keeps.

In a `Difference`, `now` is the value in the manifest and `later` is the one that kubeadm would write. None means that
the setting is missing on that side. A flag's *successor* is the flag that replaces it.
"""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from kubectl_upgrade.checks.versions.removed_features import refused_flags
from kubectl_upgrade.decisions.kept_settings import KEPT, is_other_repository, manifest_setting
from kubectl_upgrade.model.cluster.kubeadm_config import EMULATED_VERSION
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.configuration import ComponentFlags, Difference, Rendered, without_gates
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS, MANIFESTS_FOLDER
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules.gates import permanent_gates
from kubectl_upgrade.rules.replacements import replaced_flags
from kubectl_upgrade.rules.successors import ALL_VERSIONS, successors


class ManifestEdits(NamedTuple):
    """How one manifest differs from what kubeadm would write."""

    component: str
    kept: tuple[Difference, ...]
    overwritten: tuple[Difference, ...]
    replaced: dict[str, str]
    """flag that kubeadm would add → the kept flag that has replaced it; its removal is in `kept`"""
    conflicts: tuple[Difference, ...]
    """those of `overwritten` whose value in the manifest could be kept, so that the operator has to choose"""


def kept_manifest_edits(facts: Facts, target: Version) -> dict[str, tuple[str, ...]]:
    """Control plane → the names of the edits that a plan keeps there."""
    return {
        node: tuple(
            manifest_setting(edits.component, edit.what)
            for edits in manifest_edits(facts, host, target)
            for edit in edits.kept
        )
        for node, host in facts.control_plane_hosts.items()
    }


def manifest_edits(facts: Facts, host: HostFacts, target: Version) -> Iterator[ManifestEdits]:
    """Sort the differences on one control plane into those that are kept and those that are overwritten.

    A difference is kept, unless
    - kubeadm-config or a newer patch sets the same setting, which is a conflict if the manifest has a value;
    - the target would not start with it;
    - it may be kubeadm's own change, because the installed kubeadm has a different minor version than the manifests.

    A flag is never combined with its successor. The successor wins, whether it is a manual edit or kubeadm adds it.
    """
    rendered = host.rendered
    if isinstance(rendered, Unknown):
        return
    for component, all_differences in sorted(rendered.differences.items()):
        differences = [difference for difference in all_differences if _is_reported(difference, rendered)]
        configured, unusable = _configured(facts, component), _unusable_flags(facts, host, component, target)
        unwanted = configured | unusable
        only_additions = component in rendered.newer_patches or not rendered.same_minor
        is_script = any(edit.what in {"command", "words"} for edit in differences)
        kept = tuple(
            edit
            for edit in differences
            if re.fullmatch(KEPT, manifest_setting(component, edit.what))
            and edit.what not in unwanted
            and not (only_additions and edit.later is not None)
            and not (is_script and edit.what.startswith("-"))
        )
        outdated = _replaced_by_kubeadm(component, all_differences, kept)
        kept = tuple(edit for edit in kept if edit.what not in outdated)
        replaced = _replaced_by_edits(host, component, all_differences, kept)
        kept += tuple(edit for edit in all_differences if edit.what in replaced and edit not in kept)
        overwritten = tuple(edit for edit in differences if edit not in kept)
        conflicts = tuple(
            edit
            for edit in overwritten
            if edit.what not in unusable | outdated
            and (rendered.same_minor or edit.what in configured)
            and _loses_value(edit, component, target)
            and not (edit.what == "image" and _has_new_repository(facts, rendered, component))
        )
        yield ManifestEdits(component, kept, overwritten, replaced, conflicts)


def _has_new_repository(facts: Facts, rendered: Rendered, component: str) -> bool:
    """Whether kubeadm-config has moved the images of future versions to another registry, as far as that shows."""
    if component == "etcd" and facts.kubeadm_config.etcd_image_repository != "none":
        return True
    return all(any(map(is_other_repository, rendered.differences.get(name, ()))) for name in CONTROL_PLANE_COMPONENTS)


def _loses_value(edit: Difference, component: str, target: Version) -> bool:
    """Whether the manifest has a value other than those that upgrades themselves change, or leave behind if aborted."""
    if edit.now is None or edit.what == f"--{EMULATED_VERSION}":
        return False
    if edit.what == "image":
        return is_other_repository(edit)
    if edit.what == "--feature-gates" and edit.now:
        dropped = {gate.gate for gate in permanent_gates(component, Version(0, 0, 0), target)}
        return without_gates(edit.now, dropped) != without_gates(edit.later or "", dropped)
    return True


def _replaced_by_kubeadm(component: str, differences: Sequence[Difference], kept: Sequence[Difference]) -> set[str]:
    """Flags of the manifest whose successor kubeadm adds."""
    added = {difference.what for difference in differences if difference.now is None and difference not in kept}
    return {
        difference.what
        for successor in successors(component)
        if successor.always and successor.flag in added
        for difference in differences
        if difference.later is None and successor.replaces(difference.what)
    }


def _replaced_by_edits(
    host: HostFacts, component: str, differences: Sequence[Difference], kept: Sequence[Difference]
) -> dict[str, str]:
    """Map each flag that kubeadm would add to its successor, if a kept manual edit already sets that successor."""
    edited = {edit.what for edit in kept if edit.now is not None}
    gates = {gate for given in _manifest_flags(host, component) for gate in given.gates}
    return {
        difference.what: successor.flag
        for successor in successors(component)
        if successor.flag in edited and (not successor.gate or successor.gate in gates)
        for difference in differences
        if difference.now is None and successor.replaces(difference.what)
    }


def _manifest_flags(host: HostFacts, component: str) -> list[ComponentFlags]:
    on_node = () if isinstance(host.flags, Unknown) else host.flags
    return [given for given in on_node if given.component == component and given.place.startswith(MANIFESTS_FOLDER)]


def _is_reported(difference: Difference, rendered: Rendered) -> bool:
    """Whether a difference is reported at all. Those that only an upgrade or another kubeadm explains are not."""
    if difference.what == f"--{EMULATED_VERSION}" and difference.later is None:
        return False  # left by an aborted two-step upgrade; the next plan removes it
    if difference.what == "image":
        return rendered.comparable  # during an upgrade, images are expected to change
    return rendered.same_minor or difference.now is not None


def _configured(facts: Facts, component: str) -> set[str]:
    """The flags, variables and volumes that kubeadm-config sets for the component."""
    config = facts.kubeadm_config
    flags = {f"--{flag}" for given in config.given if given.component == component for flag in given.flags}
    return flags.union(config.extra_parts.get(component, ()))


def _unusable_flags(facts: Facts, host: HostFacts, component: str, target: Version) -> set[str]:
    """Flags of the manifest with which the target would not start, or which may conflict with their successors."""
    current = facts.kubeadm_config.kubernetes_version
    unusable = {flag for given in _manifest_flags(host, component) for flag in refused_flags(given, current, target)}
    exact = isinstance(host.rendered, Rendered) and host.rendered.same_minor
    configured = _configured(facts, component)
    for rule in replaced_flags(*ALL_VERSIONS):
        if rule.component == component and (f"--{rule.by}" in configured or not exact):
            unusable.add(rule.flag)
    return {f"--{flag}" for flag in unusable}
