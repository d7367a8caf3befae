"""Checks judge from the facts whether a cluster can be upgraded. Each topic has a package.

This module registers them by their names in the plan file. `run_checks` runs them, applies waivers and reports missing
facts.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Literal

from kubectl_upgrade.checks.access import node_access, prerequisites
from kubectl_upgrade.checks.add_ons import admission, compatibility, coredns, drained_webhooks, kube_proxy, network
from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.checks.configuration import config_maps, installers, manifests, reconfiguration, settings
from kubectl_upgrade.checks.control_plane import certificates, reachability, restarts, trials, virtual_ip
from kubectl_upgrade.checks.drains import blocked_drains, evictions, outages, single_replicas, undrained
from kubectl_upgrade.checks.earlier_runs import other_upgrades, rollback
from kubectl_upgrade.checks.etcd import external_etcd, members, minimum_version, stored_data
from kubectl_upgrade.checks.machines import managed_nodes, rollouts
from kubectl_upgrade.checks.maintenance import boot_webhooks, reboots, updates
from kubectl_upgrade.checks.nodes import disk_budget, hosts, kubelets, node_state
from kubectl_upgrade.checks.packages import air_gap, downloads, installed_packages, repository_key
from kubectl_upgrade.checks.runtimes import container_runtimes, containerd
from kubectl_upgrade.checks.versions import feature_gates, removed_apis, removed_features, supported
from kubectl_upgrade.checks.workload_data import image_tags, local_data
from kubectl_upgrade.decisions.failed_logins import FailedLogin
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import some_of, visible
from kubectl_upgrade.text.redaction import redacted

# in the order in which results are shown
_ALL = (
    supported.known_minor,
    supported.known_bad_patch,
    supported.upgrade_path,
    installers.installer,
    managed_nodes.managed_control_plane,
    node_access.nodes_reachable,
    installed_packages.os_supported,
    node_access.node_addresses,
    node_access.node_identity,
    node_access.nodes_initialised,
    reachability.node_answers,
    prerequisites.required_binaries,
    prerequisites.noexec_mount,
    prerequisites.file_access,
    trials.trial_possible,
    reachability.cluster_endpoint,
    node_state.nodes_ready,
    node_state.kubelet_steady,
    node_state.hostnames,
    kubelets.kubelet_config_file,
    kubelets.kubelet_state,
    kubelets.subordinate_ids,
    hosts.swap,
    hosts.clock_skew,
    disk_budget.disk_room,
    installed_packages.packages_sound,
    installed_packages.changed_files,
    installed_packages.package_lock,
    installed_packages.package_holds,
    repository_key.repository_key,
    downloads.packages_offered,
    downloads.images_offered,
    air_gap.downloads_directory,
    air_gap.images_without_registry,
    hosts.failed_units,
    updates.os_updates,
    reboots.survives_reboot,
    reboots.client_survives_reboot,
    reboots.other_rebooters,
    other_upgrades.leftovers,
    members.quorum,
    members.etcd_healthy,
    members.etcd_versions,
    members.etcd_quota,
    external_etcd.external_etcd_backup,
    external_etcd.etcd_services,
    certificates.certificates,
    manifests.stray_manifests,
    manifests.manifests_as_rendered,
    stored_data.stored_data_readable,
    manifests.configured_paths,
    settings.settings_kept,
    reconfiguration.reconfiguration,
    rollback.changed_since_upgrade,
    container_runtimes.cri_socket,
    supported.versions_at_most_target,
    supported.version_skew,
    other_upgrades.no_upgrade_in_process,
    config_maps.kubeadm_config_maps,
    kube_proxy.kube_proxy_mode,
    coredns.coredns_migratable,
    hosts.cgroup_v1,
    certificates.serving_certificates,
    node_state.cordoned_nodes,
    node_state.windows_workers,
    node_state.virtual_nodes,
    minimum_version.etcd_minimum,
    removed_apis.removed_apis,
    removed_features.removed_flags,
    feature_gates.removed_feature_gates,
    removed_features.removed_admission_plugins,
    removed_features.upgrade_notes,
    hosts.kernel,
    container_runtimes.container_runtime,
    containerd.containerd_offered,
    containerd.containerd_removals,
    containerd.containerd_change,
    compatibility.add_ons,
    network.network_pods,
    admission.webhooks,
    admission.webhooks_at_start,
    drained_webhooks.drained_webhooks,
    boot_webhooks.webhooks_at_boot,
    node_state.left_out_workers,
    kubelets.node_capacity,
    undrained.undrained_hops,
    undrained.undrained_pods,
    undrained.pod_readmission,
    outages.only_worker,
    blocked_drains.cluster_autoscaler,
    blocked_drains.disruption_budgets,
    single_replicas.single_replicas,
    blocked_drains.unmanaged_pods,
    evictions.unfinished_work,
    evictions.wait_limits,
    evictions.stateful_set_majority,
    evictions.outdated_pods,
    local_data.local_data,
    local_data.empty_dir,
    image_tags.image_tags,
    managed_nodes.machine_deployments,
    rollouts.machine_rollouts,
    rollouts.machine_drains,
    restarts.one_restart,
    restarts.kubelets_via_endpoint,
    restarts.connection_hold,
    virtual_ip.virtual_ip,
)
CHECKS: dict[str, Check] = {check.name: check for check in _ALL}


Result = Literal["pass", "unknown", "info", "warn", "waived", "blocker"]
"""`unknown`: some facts that the check needs could not be read, so that part was not checked"""


@dataclass(frozen=True, slots=True)
class CheckResult:
    """A check's result; `finding` is None for a pass."""

    check: str
    result: Result
    finding: Finding | None = None

    def __str__(self) -> str:
        if self.finding is None:
            return f"{self.check}: {self.result}"
        where = f"{self.finding.node}: " if self.finding.node else ""
        fix = f"\n    -> {self.finding.fix}" if self.finding.fix else ""
        return f"{self.check}: {where}{self.finding.message}{fix}"


def run_checks(
    facts: Facts,
    context: CheckContext,
    waived: Collection[str] = (),
    covered: Mapping[str, Collection[str]] | None = None,
    *,
    only: Collection[str] = CHECKS,
) -> tuple[CheckResult, ...]:
    """Run all checks in order. Each gives one result per finding and per missing fact, or a single pass.

    `covered`: check → the losses to which a plan limits its waiver.
    """
    check_results: list[CheckResult] = []
    planned = facts.without(context.left_out)
    for name, check in CHECKS.items():
        if name not in only or not check.concerns(context):
            continue
        checked_facts = facts if check.all_nodes else planned
        if check.at_kubelet_start and context.kubelet_restarts is not None:
            hosts = {node: host for node, host in planned.hosts.items() if node in context.kubelet_restarts}
            checked_facts = replace(checked_facts, hosts=hosts)
        findings = [_sanitized(finding) for finding in check.judge(checked_facts, context)]
        missing = [_sanitized(finding) for finding in _missing_facts(check, checked_facts, findings)]
        accepted = name in waived and not check.mandatory
        limit = (covered or {}).get(name)
        check_results += [_judged(check, finding, limit, waived=accepted) for finding in findings]
        check_results += [CheckResult(name, "unknown", finding) for finding in missing]
        if not findings and not missing:
            check_results.append(CheckResult(name, "pass"))
    return tuple(check_results)


def _missing_facts(check: Check, facts: Facts, findings: Sequence[Finding]) -> Iterator[Finding]:
    """Report the facts that the check needs but that could not be read, unless it has a finding there already."""
    if not findings:
        for name in check.reads:
            yield from _unreadable(name, getattr(facts, name))
    reported = {finding.node for finding in findings}
    for node, host in facts.hosts.items():
        if node in reported or not check.on_nodes:
            continue
        if isinstance(host, Unknown):
            reason = host.error.cause if isinstance(host, FailedLogin) else host.reason
            yield Finding(Level.INFO, f"could not read the node's facts: {reason}", node)
            continue
        for name in check.on_nodes:
            yield from _unreadable(name, getattr(host, name), node)


def _unreadable(name: str, value: object, node: str | None = None) -> Iterator[Finding]:
    parts = value if isinstance(value, Mapping) else {"": value}
    for part, seen in parts.items():
        if isinstance(seen, Unknown) and seen.needed:
            yield Finding(Level.INFO, f"could not read {part or name.replace('_', ' ')}: {seen.reason}", node)


def _sanitized(finding: Finding) -> Finding:
    """Remove secrets and control characters, because a finding may quote any field of an API object."""
    message, fix = visible(redacted(finding.message)), visible(redacted(finding.fix))
    diff, losses = tuple(map(visible, finding.diff)), tuple(map(visible, finding.losses))
    return replace(finding, message=message, fix=fix, diff=diff, losses=losses)


def blockers(check_results: Sequence[CheckResult]) -> tuple[CheckResult, ...]:
    """The results that stop an upgrade."""
    return tuple(check_result for check_result in check_results if check_result.result == "blocker")


def _judged(check: Check, finding: Finding, covered: Collection[str] | None, *, waived: bool) -> CheckResult:
    unlisted = [loss for loss in finding.losses if waived and covered is not None and loss not in covered]
    if unlisted:
        finding = replace(finding, message=f"{finding.message}; the plan's waiver does not cover {some_of(unlisted)}")
    return CheckResult(check.name, _result(check, finding, waived=waived and not unlisted), finding)


def _result(check: Check, finding: Finding, *, waived: bool) -> Result:
    if finding.level is Level.INFO:
        return "info"
    if finding.level is Level.WARN:
        return "waived" if waived and finding.waivable and check.waives_warnings else "warn"
    return "waived" if waived and finding.waivable else "blocker"
