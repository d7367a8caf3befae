"""The check of configuration changes that a rollback would revert.

`Settings` maps the *place* of each setting, such as `apiServer.extraArgs.v`, to its value. `was` has them from the
backup that was taken before the upgrade, and `now` from the cluster.
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.decisions.kept_settings import WORKLOADS, changed_objects, is_somebodys, manifest_setting
from kubectl_upgrade.model.cluster.kubeadm_config import EMULATED_VERSION, SECTIONS
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.configuration import Difference, Settings, without_gates
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import rules_between
from kubectl_upgrade.rules.replacements import argument_changes, replaced_flags
from kubectl_upgrade.rules.rule_types import ReplacedFlag

_PROXY = "kube-proxy"
# ConfigMap → the setting of kubeadm-config with which neither an upgrade nor its rollback changes it
_DISABLED_BY = {"coredns": "dns.disabled", _PROXY: "proxy.disabled"}
_JSON_STRING = re.compile(r'"(\\.|[^"\\])*"')
# a plan stores each loss in one line, and the path of a setting in a ConfigMap can be of any length
_LONGEST_LOSS = 500
_ENCRYPTION = "encryption-provider-config"
_DECRYPT = "https://kubernetes.io/docs/tasks/administer-cluster/decrypt-data/"
_RECONFIGURE = "https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/kubeadm-reconfigure/"


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("nodes", "kube_proxy", "config_maps", "kubeadm_config", "add_ons"),
    on_nodes=("rendered", "saved_config_maps", "kubeadm", "kubeadm_objects"),
    only_if=("rollback",),
)
def changed_since_upgrade(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """kubeadm's ConfigMaps, its add-ons and the manifests have not changed since the upgrade that is being rolled back.

    A rollback restores kubeadm-config and the manifests from before the upgrade. If you enabled audit logging some
    weeks after the upgrade, for example, the restored API server runs without it. This check lists the settings that
    were added, changed or removed since, in the ConfigMaps, or manually in the manifests, the Deployment coredns and
    the DaemonSet kube-proxy. It does not show their values, because they may be secrets. Edits of a kubelet's files are
    not listed, because a rollback keeps them.
    """
    before, today = context.config_maps_before, facts.config_maps
    if before is None:
        return  # only `rollback` compares
    for node, host in facts.control_plane_hosts.items():
        yield from _manual_edits(node, host, context.target)
    if isinstance(today, Unknown) or isinstance(before, Unknown) or "kubeadm-config" not in before:
        unknown = next(
            (answer.reason for answer in (today, before) if isinstance(answer, Unknown)),
            "they are missing from the backup",
        )
        yield _unknown("kubeadm's ConfigMaps", unknown)
        return
    unmanaged = _disabled_add_ons(before) & _disabled_add_ons(today)
    if _PROXY in unmanaged:
        yield from _unmanaged_kube_proxy(facts.kube_proxy, context.target)
    elif _PROXY in today and _PROXY not in before and not isinstance(facts.kube_proxy, Unknown):
        yield Finding(
            Level.BLOCKER,
            f"kube-proxy was installed by the upgrade, so it would stay at {facts.kube_proxy}, which is newer than "
            "the API servers",
            fix="make sure that the CNI plugin replaces it, because Services stop working otherwise; then remove it: "
            "kubectl -n kube-system delete ds/kube-proxy cm/kube-proxy",
        )
    for name in (name for name in today if name.rpartition("/")[2] not in unmanaged):
        now = today[name]
        was = before.get(name, now)  # an object that is not in the backup is not replaced
        yield from _compared(name, was, now, facts, context.target)


def _compared(
    name: str, was: Maybe[Settings], now: Maybe[Settings], facts: Facts, target: Version
) -> Iterator[Finding]:
    if isinstance(was, Unknown):
        yield _unknown(name, was.reason)
    elif isinstance(now, Unknown):
        yield _unknown(name, now.reason)
    elif name in WORKLOADS:
        yield from _reverted_edits(name, was, now, changed_objects(facts))
    else:
        rules = replaced_flags(target, target.next_minor)
        old, new = (_without_dropped_gates(_with_replacements(settings, rules), target) for settings in (was, now))
        yield from _reverted_changes(name, old, new)


def _disabled_add_ons(config_maps: Mapping[str, Maybe[Settings]]) -> set[str]:
    settings = config_maps.get("kubeadm-config", {})
    if isinstance(settings, Unknown):
        return set()
    return {name for name, field in _DISABLED_BY.items() if settings.get(field) == "true"}


def _unmanaged_kube_proxy(version: Maybe[Version], target: Version) -> Iterator[Finding]:
    if not isinstance(version, Unknown) and version.minors_above(target) > 0:
        yield Finding(
            Level.BLOCKER,
            f"kubeadm does not manage kube-proxy, so it would stay at {version}, which is newer than the API servers",
            fix=f"downgrade it to {target.line} with the tool that has installed it, then plan the rollback again",
        )


def _dropped_gates(target: Version) -> set[str]:
    """The gates that the upgrade from `target` may have dropped. The rollback restores them."""
    removed = (gate for rules in rules_between(target, target.next_minor) for gate in rules.removed_gates)
    return {gate.gate for gate in removed if gate.value is not None}


def _without_dropped_gates(settings: Settings, target: Version) -> Settings:
    """The settings without the feature gates that the upgrade itself may have dropped."""
    dropped, kept = _dropped_gates(target), {}
    for place, value in settings.items():
        if place.endswith(".extraArgs.feature-gates"):
            values = (str(json.loads(match[0])) for match in _JSON_STRING.finditer(value))
            if rest := without_gates(",".join(values), dropped):
                kept[place] = rest
        elif place.removeprefix("featureGates.") not in dropped:
            kept[place] = value
    return kept


def _with_replacements(settings: Settings, rules: Sequence[ReplacedFlag]) -> Settings:
    """Apply the changes of the step replace-flags to these settings, because that edit is part of the upgrade."""
    updated = dict(settings)
    for component, section in SECTIONS.items():
        prefix = f"{section}.extraArgs."
        # a repeated argument is not JSON, and is compared as it is
        arguments = {
            place.removeprefix(prefix): str(json.loads(value))
            for place, value in settings.items()
            if place.startswith(prefix) and _JSON_STRING.fullmatch(value)
        }
        for name, value in argument_changes(arguments, [rule for rule in rules if rule.component == component]).items():
            if value is None:
                del updated[prefix + name]
            else:
                updated[prefix + name] = json.dumps(value)
    return updated


def _manual_edits(node: str, host: HostFacts, target: Version) -> Iterator[Finding]:
    """Manual edits of the manifests that the backup does not have."""
    rendered, saved = host.rendered, host.saved_config_maps
    if isinstance(rendered, Unknown) or not rendered.comparable:
        why = (
            rendered.reason
            if isinstance(rendered, Unknown)
            else rendered.skipped or "the installed kubeadm has a different version"
        )
        message = f"could not check whether the static pod manifests were edited since the upgrade: {why}"
        yield Finding(Level.WARN, message, node, "compare them manually with kubernetes.tar in the backup")
        return
    before = {} if isinstance(saved, Unknown) else saved.manifest_digests
    dropped = _dropped_gates(target)
    # the digest of --feature-gates is its value
    restored = {
        name
        for name, digest in rendered.digests.items()
        if name in before and without_gates(before[name], dropped) == without_gates(digest, dropped)
    }
    for component, differences in sorted(rendered.differences.items()):
        edits = [
            difference.what
            for difference in differences
            if difference.now is not None and difference.what != f"--{EMULATED_VERSION}"
        ]
        reverted = [what for what in edits if manifest_setting(component, what) not in restored]
        if reverted:
            yield Finding(
                Level.BLOCKER,
                f"the rollback reverts manual edits made to {component}.yaml since the upgrade: {', '.join(reverted)}",
                node,
                f"save a copy of the file, {_reapply_fix(' '.join(reverted))}",
                losses=tuple(f"{node}: {manifest_setting(component, what)}" for what in reverted),
            )


def _reverted_edits(
    name: str, was: Settings, now: Settings, differences: Maybe[tuple[Difference, ...]]
) -> Iterator[Finding]:
    """Report the edits of an add-on's Deployment or DaemonSet that the rollback reverts.

    The upgrade has changed this workload too, so only the settings that differ from kubeadm's count.
    """
    changed = _changed_places(was, now)
    if isinstance(differences, Unknown):
        edits = [place for place in changed if not place.endswith(".image")]
        whose = f"changes, which may be kubeadm's own ({differences.reason})"
    else:
        manual = {difference.what for difference in differences if is_somebodys(difference)}
        edits, whose = [place for place in changed if f"{name}/{place}" in manual], "manual edits"
    if edits:
        yield Finding(
            Level.BLOCKER,
            f"the rollback restores {name} from before the upgrade, which reverts these later {whose}: "
            f"{', '.join(edits)}",
            fix=f"save it with `kubectl -n kube-system get {name} -o yaml >{name.replace('/', '-')}.yaml`, "
            f"{_reapply_fix('')}",
            losses=tuple(f"{name}/{place}" for place in edits),
        )


def _changed_places(was: Settings, now: Settings) -> list[str]:
    return sorted(place for place in was.keys() | now.keys() if was.get(place) != now.get(place))


def _reverted_changes(name: str, was: Settings, now: Settings) -> Iterator[Finding]:
    changes = "; ".join(_changes(was, now))
    if changes:
        how = f": {_RECONFIGURE}" if name == "kubeadm-config" else ""
        yield Finding(
            Level.BLOCKER,
            f"the rollback restores {name} from before the upgrade, which reverts these later changes: {changes}",
            fix=f"save it with `kubectl -n kube-system get cm {name} -o yaml >{name}.yaml`, "
            f"{_reapply_fix(changes)}{how}",
            losses=tuple(f"configmaps/{name}/{place}"[:_LONGEST_LOSS] for place in _changed_places(was, now)),
        )


def _changes(was: Settings, now: Settings) -> Iterator[str]:
    """List the settings that were added, changed and removed."""
    changes = {
        "added": now.keys() - was.keys(),
        "changed": {place for place in now.keys() & was.keys() if now[place] != was[place]},
        "removed": was.keys() - now.keys(),
    }
    for what, places in changes.items():
        if places:
            yield f"{what} {', '.join(sorted(places))}"


def _reapply_fix(changes: str) -> str:
    """What to do after the changes are saved."""
    first = f"decrypt the data that has been encrypted since ({_DECRYPT}), " if _ENCRYPTION in changes else ""
    return f"{first}waive this check, and make these changes again after the rollback"


def _unknown(what: str, why: str) -> Finding:
    return Finding(
        Level.BLOCKER,
        f"could not check {what} for changes since the upgrade: {why}",
        fix="compare it manually with kubernetes.tar in the backup; waive this check if the rollback may revert the "
        "changes",
        losses=(f"uncompared settings of {what}",),
    )
