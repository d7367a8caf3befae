"""Checks that each kubelet starts with its node's configuration and state files."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import replace

from kubectl_upgrade.checks.base import (
    Check,
    CheckContext,
    Finding,
    Level,
    answering_nodes,
    finding_on,
    merge_nodes,
    systems,
)
from kubectl_upgrade.decisions.capacity_drains import shrinking_in_reconfiguration, shrinking_in_upgrade
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.kubelet_config import (
    CONFIG_MAP,
    KUBEADM_CONFIG_FILE,
    KubeletConfig,
    ManagerState,
    Setting,
)
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.rules import missed_conversions, rules_for

_CHANGE = "https://kubernetes.io/docs/tasks/administer-cluster/cpu-management-policies/#changing-the-cpu-manager-policy"
# resource → the kubelet's default policy (pkg/kubelet/apis/config/v1beta1/defaults.go)
_DEFAULTS = {"cpu": "none", "memory": "None"}
_PATCH = "/etc/kubernetes/patches/kubeletconfiguration.yaml"


def next_setting(
    host: HostFacts,
    context: CheckContext,
    name: str,
    in_config_map: str | bool,  # noqa: FBT001 - the value of a setting, not a switch
) -> Setting:
    """The value of a setting when the plan restarts this node's kubelet. `in_config_map` is its value in
    kubelet-config, which is used if the node's configuration could not be read.
    """
    value = str(in_config_map).lower() if isinstance(in_config_map, bool) else in_config_map
    if isinstance(host.kubelet_config, Unknown):
        return Setting(value, CONFIG_MAP)
    return host.kubelet_config.setting(name, value, regenerated=context.regenerates_kubelet_config)


@Check(
    levels=(Level.INFO,), reads=("nodes",), on_nodes=("host", "kubelet_config"), only_upgrades=True, reconfigures=True
)
@merge_nodes
def kubelet_config_file(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """Every kubelet reads the configuration file that kubeadm writes.

    Some installers start the kubelet with their own --config file. The ConfigMap kubelet-config and kubeadm's patches
    then have no effect on that kubelet. An upgrade leaves the file unchanged, and the checks and the trial of the new
    kubelet use it instead of kubeadm's file.
    """
    for node, host in answering_nodes(facts):
        config = host.kubelet_config
        if isinstance(config, KubeletConfig) and not config.from_kubeadm:
            message = f"the kubelet reads {config.path} instead of kubeadm's {KUBEADM_CONFIG_FILE}"
            yield Finding(Level.INFO, f"{message}; that file stays unchanged", node.name)


@Check(
    levels=(Level.BLOCKER,),
    reads=("kubeadm_config", "kubelet_values", "machines", "nodes"),
    on_nodes=("host", "kubelet_config"),
    at_kubelet_start=True,
)
def kubelet_state(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Each kubelet that the plan restarts accepts its state files.

    A kubelet exits at startup if its configuration names a different CPU or memory manager policy than its state file
    (https://github.com/gardener/gardener/issues/9265). If cpuManagerPolicy was set in kubelet-config for new nodes, an
    upgrade or `plan --reconfigure` rolls it out to all existing nodes, and none of their kubelets comes back.

    A kubelet also exits if it cannot read a checkpoint. So a worker must not skip the minor version that converts one
    to a new format. A plan with several hops upgrades workers in that hop by itself.
    """
    if context.rollback:
        return  # the settings will come from the backups, which have not been read
    yield from _unconverted(facts, context)
    alike = defaultdict[tuple[ManagerState, str, str], list[str]](list)
    for node, host in answering_nodes(facts):
        if isinstance(host.kubelet_config, Unknown):
            continue
        for state in host.kubelet_config.managers:
            field = f"{state.resource}ManagerPolicy"
            setting = next_setting(host, context, field, facts.kubelet_values.get(field, ""))
            policy = setting.value or _DEFAULTS[state.resource]
            if policy != state.policy:
                alike[state, policy, setting.source].append(node.name)
    for (state, policy, source), names in alike.items():
        field = f"{state.resource}ManagerPolicy"
        yield finding_on(
            names,
            Level.BLOCKER,
            f"{state.file} has the policy {state.policy}, but the kubelet would get {field}: {policy} from {source}, "
            "and would not start",
            f"set `{field}: {state.policy}` in {_PATCH if source == CONFIG_MAP else source} on the node; or change the "
            f"policy first, which requires draining the node and deleting the state file: {_CHANGE}",
        )


def _unconverted(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Report workers that are so old that even the first hop's kubelet could not read their checkpoints."""
    if context.same_version:
        return
    current = facts.kubeadm_config.kubernetes_version
    first = min(context.target, replace(current, minor=current.minor + 1))
    for node in facts.workers:
        if node.name in context.left_out or node.name in facts.machines.owners:
            continue
        for conversion in missed_conversions(node.kubelet, first):
            yield Finding(
                Level.BLOCKER,
                f"kubelet {first.line} cannot read {conversion.what} that kubelet {node.kubelet} has written",
                node.name,
                f"first upgrade this node to the last minor before v{conversion.required_by}; {conversion.source}",
            )


@Check(
    levels=(Level.BLOCKER, Level.INFO),
    reads=("kubeadm_config", "kubelet_config_changed", "kubelet_config_uploaded", "machines", "nodes"),
    on_nodes=("kubelet_settings",),
    only_upgrades=True,
    reconfigures=True,
)
@merge_nodes
def node_capacity(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """A node is drained before its kubelet gets settings that may reduce its capacity for pods.

    When a kubelet restarts, it admits its pods again and fails those that no longer fit (OutOfmemory, OutOfcpu,
    OutOfpods), regardless of their PodDisruptionBudgets. This can be caused by higher kubeReserved, systemReserved or
    eviction thresholds, a lower maxPods, or a different topology policy. A reconfiguration or a patch upgrade does not
    normally drain nodes, so this check explains why the plan does. With `--no-drain`, it blocks instead.
    """
    for node, settings in shrinking_nodes(facts, context).items():
        why = (
            f"the kubelet's new settings are unknown and may not leave capacity for all pods: {settings.reason}"
            if isinstance(settings, Unknown)
            else f"a restarted kubelet fails pods that do not fit its new {', '.join(settings)}"
        )
        if node in context.undrained:
            fix = "plan without --no-drain, or revert these settings in kubelet-config; waive this if all pods fit"
            yield Finding(Level.BLOCKER, f"--no-drain leaves the pods running, but {why}", node, fix)
        else:
            yield Finding(Level.INFO, f"drained before the kubelet restarts, because {why}", node)


def shrinking_nodes(facts: Facts, context: CheckContext) -> Mapping[str, Maybe[tuple[str, ...]]]:
    """The nodes that need a drain because of new kubelet settings."""
    if context.reconfigures:
        return shrinking_in_reconfiguration(facts)
    versions = () if context.same_version else context.versions
    by_hop = (shrinking_in_upgrade(facts, to, context.undrained) for to in versions)
    return {node: settings for shrinking in by_hop for node, settings in shrinking.items()}


_LAST_ID = 2**32 - 1


@Check(levels=(Level.BLOCKER,), reads=("nodes",), on_nodes=("host", "system"), at_kubelet_start=True)
@merge_nodes
def subordinate_ids(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Each kubelet that the plan restarts accepts the subordinate user ID range of its node.

    Recent patch releases of the kubelet do not start if their range in /etc/subuid includes the last ID, 4294967295,
    which is reserved to mean "no user" (https://github.com/kubernetes/kubernetes/pull/141345).
    """
    rules = rules_for(context.target)
    if rules is None or rules.last_id is None or context.target < rules.last_id.since:
        return
    for node, _host, system in systems(facts):
        if context.same_version and node.kubelet < rules.last_id.since:
            continue
        if system.subordinate_ids and sum(system.subordinate_ids) > _LAST_ID:
            first, count = system.subordinate_ids
            message = (
                f"/etc/subuid assigns the kubelet {count} IDs starting at {first}, which includes the reserved ID "
                f"{_LAST_ID}, so kubelet {context.target} would not start"
            )
            fix = f"set `kubelet:{first}:{count - 65536}` in /etc/subuid and /etc/subgid on the node"
            yield Finding(Level.BLOCKER, message, node.name, f"{fix}; {rules.last_id.source}")
