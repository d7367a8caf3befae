"""Decides which manual edits of static pod manifests an upgrade keeps.

`host.rendered` compares each manifest on a control plane with the one that the installed kubeadm would write. Each
setting that differs is a `Difference`:
- `what` names it: a flag (`--v`), a named part (`volume audit`, `env HTTPS_PROXY`), another field of the pod (`image`,
  `resources`), `command` for the arguments before the first flag, or `words` for later arguments that are not flags.
- `now` is its value in the manifest, and `later` is the one that kubeadm would write. None means that the setting is
  missing on that side, so keeping a difference whose `now` is None keeps the setting *removed*.

A flag's *successor* is the flag that replaces it. A component may refuse to start with both (rules/successors.py).

Differences that are no sign of an edit are ignored (`_is_reported`). Each of the others is kept, unless:
1. It is a setting that no plan keeps, so its name does not match the allow-list `KEPT`: the image, `command`, `words`,
   `--emulated-version`, or what identifies the pod.
2. kubeadm-config sets it.
3. It is a flag with which the target version may not start (`_unusable_flags`).
4. kubeadm would write a value for it, and that value may be the intended one: a file in kubeadm's patches directory is
   newer than the manifest, or the installed kubeadm has a different minor version than the manifests.
5. It is a flag, and `command` or `words` differs too. The component is then probably wrapped in a script (`sh -c …`).
6. It is a flag that only the manifest has, and kubeadm adds its successor.

One rule overrides these:
7. If a kept edit sets a successor, kubeadm must not add the flags that it replaces, so their removal is kept too.

What is not kept is overwritten. That is a *conflict* if it loses a value that the operator may still want.

For example, in kube-apiserver's manifest, if kubeadm-config sets `--v` and `--oidc-issuer-url`:

    what                      now              later         result
    --audit-log-path          /var/log/audit   None          kept
    --v                       4                2             overwritten (rule 2), and a conflict
    --cloud-provider          external         None          overwritten (rule 3: v1.33 has removed it)
    --authentication-config   /etc/auth.yaml   None          kept
    --oidc-issuer-url         None             https://idp   kept removed (rule 7, despite rule 2)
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
    """those of `overwritten` that lose a value which the operator may still want; each is a blocker"""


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
    """Sort the differences of each manifest on one control plane by the rules above. Yields nothing if the manifests
    could not be compared.
    """
    rendered = host.rendered
    if isinstance(rendered, Unknown):
        return
    for component, all_differences in sorted(rendered.differences.items()):
        differences = [difference for difference in all_differences if _is_reported(difference, rendered)]
        configured, unusable = _configured(facts, component), _unusable_flags(facts, host, component, target)
        unwanted = configured | unusable
        keeps_only_additions = component in rendered.newer_patches or not rendered.same_minor
        is_wrapped_in_script = any(edit.what in {"command", "words"} for edit in differences)
        # rules 1 to 5
        kept = tuple(
            edit
            for edit in differences
            if re.fullmatch(KEPT, manifest_setting(component, edit.what))
            and edit.what not in unwanted
            and not (keeps_only_additions and edit.later is not None)
            and not (is_wrapped_in_script and edit.what.startswith("-"))
        )
        # rule 6
        superseded = _replaced_by_kubeadm(component, all_differences, kept)
        kept = tuple(edit for edit in kept if edit.what not in superseded)
        # rule 7; the differences that it adds have `now` None, so they are removals
        replaced = _replaced_by_edits(host, component, all_differences, kept)
        kept += tuple(edit for edit in all_differences if edit.what in replaced and edit not in kept)
        overwritten = tuple(edit for edit in differences if edit not in kept)
        # It is no conflict if the flag cannot stay anyway, if a kubeadm of another minor version may have caused the
        # difference, or if the operator has changed the image repository in kubeadm-config.
        conflicts = tuple(
            edit
            for edit in overwritten
            if edit.what not in unusable | superseded
            and (rendered.same_minor or edit.what in configured)
            and _loses_value(edit, component, target)
            and not (edit.what == "image" and _has_new_repository(facts, rendered, component))
        )
        yield ManifestEdits(component, kept, overwritten, replaced, conflicts)


def _has_new_repository(facts: Facts, rendered: Rendered, component: str) -> bool:
    """Whether the component's image differs because kubeadm-config names another repository, and not by a manual edit.

    This is assumed for etcd if `etcd.local.imageRepository` is set (it is the string `none` if not), and for any
    component if the repository differs in all three of kube-apiserver, kube-controller-manager and kube-scheduler.
    """
    if component == "etcd" and facts.kubeadm_config.etcd_image_repository != "none":
        return True
    return all(any(map(is_other_repository, rendered.differences.get(name, ()))) for name in CONTROL_PLANE_COMPONENTS)


def _loses_value(edit: Difference, component: str, target: Version) -> bool:
    """Whether overwriting this setting loses a value of the operator's.

    It does not if the manifest has no value, or if the difference is only in something that upgrades change themselves:
    `--emulated-version`, the image's tag or digest, or feature gates that a plan to `target` drops.
    """
    if edit.now is None or edit.what == f"--{EMULATED_VERSION}":
        return False
    if edit.what == "image":
        return is_other_repository(edit)
    if edit.what == "--feature-gates" and edit.now:
        dropped = {gate.gate for gate in permanent_gates(component, Version(0, 0, 0), target)}
        return without_gates(edit.now, dropped) != without_gates(edit.later or "", dropped)
    return True


def _replaced_by_kubeadm(component: str, differences: Sequence[Difference], kept: Sequence[Difference]) -> set[str]:
    """The flags that only the manifest has, and whose successor kubeadm adds.

    A successor counts only if it `always` excludes the flag. Others do so only for some of their values.
    """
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
    """Map each flag that kubeadm would add to its successor, if a kept manual edit already sets that successor.

    If the successor is one entry of `--feature-gates` (`successor.gate`), the manifest must have that entry.
    """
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
    """The flags in the component's manifest. `host.flags` has one entry for each source, whose path is its `place`."""
    on_node = () if isinstance(host.flags, Unknown) else host.flags
    return [given for given in on_node if given.component == component and given.place.startswith(MANIFESTS_FOLDER)]


def _is_reported(difference: Difference, rendered: Rendered) -> bool:
    """Whether a difference may be a manual edit.

    The following are not, and count as neither kept nor overwritten:
    - `--emulated-version`, if only the manifest has it;
    - the image, unless kubeadm, kubeadm-config and the manifests all have the same version (`comparable`);
    - a setting that the manifest lacks, if the installed kubeadm has a different minor version than the manifests.
    """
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
    """The flags with which the target may not start.

    These are the manifest's flags that the target refuses, and each flag that a Kubernetes version has replaced (such
    as etcd's `--experimental-*` flags) if kubeadm may write its successor. kubeadm does so if kubeadm-config sets the
    successor. If the installed kubeadm has a different minor version than the manifests, the old flag may be one that
    an earlier kubeadm wrote itself, so no replaced flag is kept.
    """
    current = facts.kubeadm_config.kubernetes_version
    unusable = {flag for given in _manifest_flags(host, component) for flag in refused_flags(given, current, target)}
    same_minor = isinstance(host.rendered, Rendered) and host.rendered.same_minor
    configured = _configured(facts, component)
    for rule in replaced_flags(*ALL_VERSIONS):
        if rule.component == component and (f"--{rule.by}" in configured or not same_minor):
            unusable.add(rule.flag)
    return {f"--{flag}" for flag in unusable}
