"""Replaces removed flags in kubeadm-config with their successors."""

from collections.abc import Iterable, Mapping

from kubectl_upgrade.model.cluster.kubeadm_config import KubeadmConfig
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import rules_between
from kubectl_upgrade.rules.rule_types import ReplacedFlag


def replaced_flags(current: Version, target: Version) -> tuple[ReplacedFlag, ...]:
    """The flags that minors after `current`, up to the target's, replace."""
    return tuple(rule for rules in rules_between(current, target) for rule in rules.replaced_flags)


def needed_replacements(config: KubeadmConfig, current: Version, target: Version) -> tuple[ReplacedFlag, ...]:
    """Those of them that kubeadm-config sets. An etcd with a pinned tag is not upgraded, so its flags stay."""
    given = {(setting.component, flag) for setting in config.given for flag in setting.flags}
    pinned = "" if config.etcd_image_tag == "none" else "etcd"
    rules = replaced_flags(current, target)
    return tuple(rule for rule in rules if (rule.component, rule.flag) in given and rule.component != pinned)


def argument_changes(arguments: Mapping[str, str], rules: Iterable[ReplacedFlag]) -> dict[str, str | None]:
    """How one component's extraArgs change: name → new value, or None to remove it. A successor that is set already
    keeps its value.
    """
    used = [rule for rule in rules if rule.flag in arguments]
    changes: dict[str, str | None] = dict.fromkeys(rule.flag for rule in used)
    for rule in used:
        if not rule.gate:
            changes[rule.by] = arguments.get(rule.by, arguments[rule.flag])
            continue
        entries = (entry.strip().partition("=") for entry in arguments.get(rule.by, "").split(",") if entry)
        gates = {gate: value for gate, _, value in entries}
        defaults = gates or ({rule.default_gate: "true"} if rule.default_gate else {})
        merged = defaults | {other.gate: arguments[other.flag] for other in used if other.by == rule.by} | gates
        changes[rule.by] = ",".join(f"{gate}={value}" for gate, value in merged.items())
    return changes
