"""Checks of what a new kubelet finds on its node and does not start with."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, finding_on, systems
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.shrinking import shrinking_in_reconfiguration, shrinking_in_upgrade
from kubectl_upgrade.model.system import ManagerState, System
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.rules import rules_for

_CHANGE = "https://kubernetes.io/docs/tasks/administer-cluster/cpu-management-policies/#changing-the-cpu-manager-policy"
# resource → policy of a kubelet that is told none (pkg/kubelet/apis/config/v1beta1/defaults.go)
_DEFAULTS = {"cpu": "none", "memory": "None"}


@Check(
    levels=(Level.BLOCKER,),
    reads=("kubelet_values", "nodes"),
    on_nodes=("host", "system"),
    only_upgrades=True,
    reconfigures=True,
)
def kubelet_state(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Kubelets are given the policies of which their state files are.

    A kubelet ends when it starts if its configuration names another policy for processors or memory than its state
    files (https://github.com/gardener/gardener/issues/9265). Somebody sets cpuManagerPolicy in kubelet-config, for new
    nodes: an upgrade or `plan --reconfigure` rolls it out to all others, and none of their kubelets comes back.
    """
    alike = defaultdict[tuple[ManagerState, str], list[str]](list)
    for node, _host, system in systems(facts):
        for state in system.managers:
            policy = _policy(facts, system, state)
            if policy != state.policy:
                alike[state, policy].append(node.name)
    change = "a reconfiguration" if context.reconfigures else "an upgrade"
    for (state, policy), names in alike.items():
        field = f"{state.resource}ManagerPolicy"
        yield finding_on(
            names,
            Level.BLOCKER,
            f"{state.file} is of the policy {state.policy}, and {change} sets {field}: {policy}: the kubelet would "
            "not start",
            f"write `{field}: {state.policy}` into /etc/kubernetes/patches/kubeletconfiguration.yaml there; or change "
            f"the policy first, which takes a drain and the deletion of that file: {_CHANGE}",
        )


def _policy(facts: Facts, system: System, state: ManagerState) -> str:
    """The policy after an upgrade. A flag wins over the configuration, and a patch over kubelet-config."""
    flag = system.kubelet_flags.get(f"{state.resource}-manager-policy")
    told = facts.kubelet_values.get(f"{state.resource}ManagerPolicy")
    return flag or state.patched or told or _DEFAULTS[state.resource]


@Check(
    levels=(Level.INFO,),
    reads=("kubelet_config_changed", "machines", "nodes"),
    on_nodes=("kubelet_settings",),
    only_upgrades=True,
    reconfigures=True,
)
def node_capacity(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Nodes are drained before their kubelets get settings that may not leave capacity for all pods.

    A kubelet that restarts admits its pods again, and fails those that no longer fit (OutOfmemory, OutOfcpu,
    OutOfpods), whatever their PodDisruptionBudgets allow. Higher kubeReserved, systemReserved or eviction thresholds, a
    lower maxPods and another topology policy can cause that. A reconfiguration or a patch upgrade drains nothing
    otherwise, so this check says why the plan does.
    """
    alike = defaultdict[tuple[str, ...] | Unknown, list[str]](list)
    for node, settings in shrinking_nodes(facts, context).items():
        alike[settings].append(node)
    for settings, names in alike.items():
        why = (
            f"the kubelet's new settings are unknown and may not leave capacity for all pods: {settings.reason}"
            if isinstance(settings, Unknown)
            else f"a restarted kubelet fails pods that do not fit its new {', '.join(settings)}"
        )
        yield finding_on(names, Level.INFO, f"drained before the kubelet restarts, because {why}")


def shrinking_nodes(facts: Facts, context: CheckContext) -> Mapping[str, Maybe[tuple[str, ...]]]:
    """The nodes that the plan drains because of new kubelet settings."""
    if context.reconfigures:
        return shrinking_in_reconfiguration(facts)
    versions = () if context.stays else (*context.stops, context.target)
    return {node: settings for to in versions for node, settings in shrinking_in_upgrade(facts, to).items()}


_LAST_ID = 2**32 - 1


@Check(levels=(Level.BLOCKER,), reads=("nodes",), on_nodes=("host", "system"), only_upgrades=True)
def subordinate_ids(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """The target's kubelets accept the range of user IDs that their nodes give them.

    Since a patch of each minor, kubelets do not start if /etc/subuid gives them a range with the last ID, 4294967295,
    which stands for no user (https://github.com/kubernetes/kubernetes/pull/141345).
    """
    rules = rules_for(context.target)
    if rules is None or rules.last_id is None or context.target < rules.last_id.since:
        return
    alike = defaultdict[tuple[int, int], list[str]](list)
    for node, _host, system in systems(facts):
        if system.subordinate_ids and sum(system.subordinate_ids) > _LAST_ID:
            alike[system.subordinate_ids].append(node.name)
    for (first, count), names in alike.items():
        yield finding_on(
            names,
            Level.BLOCKER,
            f"/etc/subuid gives the kubelet {count} IDs from {first} on, up to the last one: kubelet {context.target} "
            "does not start with that",
            f"write `kubelet:{first}:{count - 65536}` into /etc/subuid and /etc/subgid there; {rules.last_id.source}",
        )
