"""Gathers the facts, runs the checks and calls the planner: for an upgrade, a maintenance or a rollback.

Start reading at `check_upgrade`, `plan_upgrade` or `plan_rollback`. `Facts` is what was read from the cluster and its
nodes, and each `_with_*` function returns its input with more added. A *question* names an additional fact to read on
the nodes, with its arguments. A *stop* is an intermediate version on the way to the target.
"""

import asyncio
from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from kubectl_upgrade.checks import CheckResult, run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.checks.drains.single_replicas import drained_single_replicas
from kubectl_upgrade.checks.etcd.external_etcd import snapshot_images
from kubectl_upgrade.checks.packages.air_gap import downloads_directory
from kubectl_upgrade.decisions.failed_logins import control_plane_login_error
from kubectl_upgrade.facts.api_writers import read_api_writers
from kubectl_upgrade.facts.forbidden import FORBIDDEN
from kubectl_upgrade.facts.gather import (
    ProbeWorkers,
    ask_for_drains,
    ask_for_images,
    ask_others_for_objects,
    gather,
    read_kubeadm_config,
)
from kubectl_upgrade.facts.hosts.kubeadm import configured_paths_question
from kubectl_upgrade.facts.hosts.packages import (
    changed_files_question,
    images_question,
    offers_question,
    updates_question,
)
from kubectl_upgrade.facts.kubeadm.config_maps import read_config_maps, read_replaced_objects
from kubectl_upgrade.facts.machines.dry_runs import with_dry_runs
from kubectl_upgrade.facts.pods.images import read_pod_images, read_tag_digests
from kubectl_upgrade.model.errors import AccessError, ApiError, PreflightError, UsageError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.download_index import VerifiedDownloads
from kubectl_upgrade.model.run.node_records import Backup
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.planned_restarts import MakePlan, with_planned_restarts
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.check_context import context_of_options
from kubectl_upgrade.planner.choose_target import (
    choose_stops,
    choose_target,
    newest_minor_to_ask_for,
    offers_of,
    require_supported,
)
from kubectl_upgrade.planner.inventory import leader_first
from kubectl_upgrade.planner.make_plan import is_reachable, make_plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.planner.order.maintenance import version_to_stay_at
from kubectl_upgrade.planner.recordable import require_recordable
from kubectl_upgrade.planner.rollback import make_rollback_plan, newest_apiserver
from kubectl_upgrade.planner.selection.backups import backups_of, choose_backups, require_node_with_objects, target_of
from kubectl_upgrade.planner.selection.containerd import with_containerd_release
from kubectl_upgrade.planner.selection.downloaded_offers import with_downloaded_images, with_downloaded_packages
from kubectl_upgrade.planner.selection.etcd import etcd_candidates, etcd_images
from kubectl_upgrade.rules import needed_images, rules_between
from kubectl_upgrade.steps.hooks import MOMENTS
from kubectl_upgrade.text.formatting import several
from kubectl_upgrade.workloads.evictions.single_replicas import read_single_replicas
from kubectl_upgrade.workloads.running_images import read_running_images
from kubectl_upgrade.world import World

_HOW_TO_UPGRADE = "to upgrade it as well, pass --to latest-patch or --to vX.Y"


async def check_upgrade(
    world: World,
    requested: RequestedVersion,
    options: Options | None = None,
    *,
    probe_workers: ProbeWorkers = "auto",
) -> CheckedUpgrade:
    """Inspect the cluster, choose the versions and run the checks. This changes nothing.

    Pass the result to `plan_upgrade`. `requested` is ignored if `options.same_version` is set. Raises PreflightError if
    no target version can be chosen, and AccessError if the API server is unreachable.
    """
    options = options or Options()
    if options.same_version:
        return await _check_maintenance(world, await _with_hooks(world, options), probe_workers)
    facts = await gather_for_upgrade(world, requested, options, probe_workers)
    return await check_gathered(world, facts, requested, options)


async def check_gathered(world: World, facts: Facts, requested: RequestedVersion, options: Options) -> CheckedUpgrade:
    """The second half of `check_upgrade`, for the facts from `gather_for_upgrade`."""
    options = with_containerd_release(await _with_hooks(world, options), facts)
    choice = choose_target(facts, offers_of(facts), requested)
    intermediate_error = None
    try:
        intermediate_versions = choose_stops(facts, choice.target, options.via)
    except PreflightError as error:
        intermediate_versions, intermediate_error = options.via, control_plane_login_error(facts) or error
    facts = await _with_images(world, facts, (*intermediate_versions, choice.target))
    facts = await _with_compatibility(world, await ask_others_for_objects(world, facts), choice.target)
    if intermediate_error is None:
        facts = await with_dry_runs(world.cluster, facts, sorted((*intermediate_versions, choice.target)))
    planned = replace(options, via=intermediate_versions)
    context = context_of_options(planned, facts, choice.target)
    if context.replaced:
        facts = await ask_for_drains(world, facts)
    facts, context, planned = await _with_steps(world, facts, context, planned)
    check_results = run_checks(facts, context, options.waived)
    why = [*choice.why, *(_why_stop(stop) for stop in intermediate_versions if stop not in options.via)]
    if options.skips_drains and context.replaced:
        replaced = several(len(context.replaced), "worker")
        why.append(f"--no-drain does not apply to {replaced} managed by Machines, whose controller drains them")
    return CheckedUpgrade(
        facts=facts,
        target=choice.target,
        options=planned,
        why=tuple(why),
        context=context,
        check_results=check_results,
        intermediate_error=intermediate_error if is_reachable(check_results) else None,
    )


async def _with_compatibility(world: World, facts: Facts, target: Version) -> Facts:
    """Add what may not work with a new minor: add-ons, and the clients that write through APIs which it removes."""
    current = facts.kubeadm_config.kubernetes_version
    if target.minors_above(current) <= 0:
        return facts
    removed = {api.group_version for rules in rules_between(current, target) for api in rules.removed_apis}
    images, writers = await asyncio.gather(read_running_images(world.cluster), read_api_writers(world.cluster, removed))
    return replace(facts, running_images=images, api_writers=writers)


def _questions_for(options: Options) -> Iterator[str]:
    """The additional facts that these options need from nodes."""
    if options.maintenance:
        yield "etcd-services"
    if options.maintenance and options.maintenance.updates:
        yield updates_question(options.maintenance.updates) + (" except-containerd" if options.containerd else "")
    if options.containerd:
        yield f"containerd {options.containerd.version}"
        yield changed_files_question(options.containerd.version)
    elif not options.same_version:
        yield changed_files_question()
    if options.maintenance and options.maintenance.reboots:
        yield "reboot"
    if options.renews or not options.same_version:
        yield "connection-hold"
    if options.reconfigure:
        yield from ("rendered", "kubelet-settings", "kubeadm-objects")


async def _with_steps(
    world: World, facts: Facts, context: CheckContext, options: Options, make: MakePlan | None = None
) -> tuple[Facts, CheckContext, Options]:
    """Add what depends on the nodes that the plan restarts and drains. `make` is the planner of a rollback."""

    def make_upgrade(facts: Facts, check_results: tuple[CheckResult, ...], options: Options) -> Plan:
        return make_plan(facts, context.target, check_results, options)

    facts, drafted, options = await with_planned_restarts(world, facts, context, options, make or make_upgrade)
    return await _with_surge(world, await _with_tag_digests(world, facts), drafted, options)


async def _with_tag_digests(world: World, facts: Facts) -> Facts:
    tags = set() if isinstance(facts.pods, Unknown) else {image.tag for pod in facts.pods for image in pod.images}
    return replace(facts, tag_digests=await read_tag_digests(world.cluster, tags)) if tags else facts


async def _with_surge(
    world: World, facts: Facts, context: CheckContext, options: Options
) -> tuple[Facts, CheckContext, Options]:
    """Choose the Deployments that --surge scales up during a drain. Raises AccessError if they may not be listed."""
    if not options.surge or not context.drained(facts.nodes):
        return facts, context, options
    try:
        facts = replace(facts, single_replicas=await read_single_replicas(world.cluster))
    except ApiError as error:
        if error.status != FORBIDDEN:
            raise
        raise AccessError(
            f"--surge could not find the Deployments with one replica: {error.message}",
            fix="bind the ClusterRole upgrade-cp-surge that `kubectl upgrade-cp rbac` prints, or plan without --surge",
        ) from error
    names = tuple(replica.name for replica in drained_single_replicas(facts, context) if not replica.obstacle)
    return facts, replace(context, surge=frozenset(names)), replace(options, surged=names)


async def _check_maintenance(world: World, options: Options, probe_workers: ProbeWorkers) -> CheckedUpgrade:
    facts = await _gather_for_maintenance(world, options, probe_workers)
    options = with_containerd_release(options, facts)
    target = version_to_stay_at(facts)
    facts = await ask_for_images(world, facts, snapshot_images(facts, target))
    context = context_of_options(options, facts, target)
    facts, context, options = await _with_steps(world, facts, context, options)
    more = "an upgrade would also do this" if options.renews else _HOW_TO_UPGRADE
    owned = len(facts.machines.owners)
    why = [f"Kubernetes stays at {target}; {more}"]
    if owned and options.maintenance:
        why.append(
            f"maintenance skips {several(owned, 'worker')} managed by Machines: update their machine image instead"
        )
    return CheckedUpgrade(
        facts=facts,
        target=target,
        options=options,
        why=tuple(why),
        context=context,
        check_results=run_checks(facts, context, options.waived),
        intermediate_error=None,
    )


async def _gather_for_maintenance(world: World, options: Options, probe_workers: ProbeWorkers) -> Facts:
    """Gather facts; for a reconfiguration also what kubeadm would write on each node."""
    # hash them first, so that a change during the comparison makes the plan stale
    objects = await read_replaced_objects(world.cluster) if options.reconfigure else None
    config = await read_kubeadm_config(world.cluster)
    paths = configured_paths_question(config) if options.reconfigure else ()
    updates = options.maintenance and options.maintenance.updates
    # ask about the Kubernetes repository too, because its expired signing key would fail the download of any update
    key = (offers_question(config.kubernetes_version.line),) if updates else ()
    facts = await gather(
        world,
        probe_workers=probe_workers,
        # with a version, pods are read only if a kubelet of another minor would be drained
        target=config.kubernetes_version if options.renews and options.maintenance is None else None,
        config=config,
        on_demand=(*_questions_for(options), *paths, *key),
    )
    if not options.reconfigure:
        return facts
    return await ask_others_for_objects(world, replace(facts, replaced_objects=objects))


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckedUpgrade:
    """The result of choosing the versions of an upgrade and running its checks."""

    facts: Facts
    target: Version
    options: Options
    """the user's options, with a version for every intermediate minor in `via` and this machine's hooks in `hooks`"""
    why: tuple[str, ...]
    """why these versions were chosen, in lines to print; empty if the user named them all"""
    context: CheckContext
    check_results: tuple[CheckResult, ...]
    intermediate_error: PreflightError | AccessError | None
    """set if an intermediate minor has no installable release, in which case no plan can be created"""


def plan_upgrade(checked: CheckedUpgrade) -> Plan:
    """Create the plan, even if a check found a blocker, so that the user can review all steps.

    Raises PreflightError if an intermediate minor has no installable release, if facts about a control plane are
    missing, or if a blocker is about something that a plan file cannot describe.
    """
    if checked.intermediate_error is not None:
        raise checked.intermediate_error
    plan = make_plan(checked.facts, checked.target, checked.check_results, checked.options)
    require_recordable(plan)
    return plan


async def _with_hooks(world: World, options: Options) -> Options:
    """Add the operator's hooks, unless the options already list them."""
    if options.hooks is not None:
        return options
    return replace(options, hooks=await world.hooks.found([moment.NAME for moment in MOMENTS]))


async def gather_for_upgrade(
    world: World, requested: RequestedVersion, options: Options, probe_workers: ProbeWorkers, also: tuple[str, ...] = ()
) -> Facts:
    """Gather facts, including those that only this upgrade needs. Images are only checked for known versions.

    `also`: further facts to read on the nodes.
    """
    _refuse_other_downloads(world, options)
    downloads = await world.downloads.verify() if world.downloads else None
    config = await read_kubeadm_config(world.cluster)
    images: list[str] = []
    if requested.version is not None:
        for version in (*options.via, requested.version):
            images += needed_images(config, version)
        images += etcd_images(config, requested.version)
    sources: tuple[str, ...] = ()
    if downloads is None:
        current = config.kubernetes_version
        sources = (offers_question(newest_minor_to_ask_for(current, requested), current.line), *images_question(images))
    on_demand: tuple[str, ...] = (
        "rendered",
        "kubelet-settings",
        "kubeadm-objects",
        *sources,
        *configured_paths_question(config),
        *_questions_for(options),
    )
    if not options.containerd:
        on_demand += ("containerd",)
    on_demand += tuple(also)
    target = _target_for_drains(config.kubernetes_version, requested, options)
    try:
        facts = await gather(world, probe_workers=probe_workers, target=target, config=config, on_demand=on_demand)
    except PreflightError:
        require_supported(config.kubernetes_version)  # before v1.24, the ConfigMap kubelet-config had another name
        raise
    return await _with_downloads(world, facts, downloads)


def _target_for_drains(current: Version, requested: RequestedVersion, options: Options) -> Version | None:
    """Return the version from which `gather` decides whether to read the pods to evict, or None to read them anyway.

    For the newest patch of the current minor, the current version gives the same answer. A soak period always needs the
    pods, to predict whether it tests any.
    """
    if options.maintenance:
        return None
    soaks = any(
        limits.soak_seconds
        for limits in (options.pool_options, *(pool.limits.pool_options for pool in options.label_pools))
    )
    is_patch = requested.minor_after(current).line == current.line
    return requested.version or (current if is_patch and not soaks else None)


def _refuse_other_downloads(world: World, options: Options) -> None:
    if world.downloads and (options.containerd or (options.maintenance and options.maintenance.updates)):
        raise UsageError(
            "--os-updates and --containerd cannot be used with --downloads-dir, which has only Kubernetes' own files",
            fix="leave them out; if the nodes have a mirror for them, use a separate plan that keeps the version",
        )


async def _with_downloads(world: World, facts: Facts, downloads: VerifiedDownloads | None) -> Facts:
    if downloads is None:
        return facts
    return replace(with_downloaded_packages(facts, downloads), pod_images=await read_pod_images(world.cluster))


async def _with_images(world: World, facts: Facts, versions: tuple[Version, ...]) -> Facts:
    """Add which images of these versions are available to the control planes. The last version is the target."""
    wanted = [image for version in versions for image in needed_images(facts.kubeadm_config, version)]
    wanted += (*etcd_candidates(facts, versions[-1]), *snapshot_images(facts, versions[0]))
    return await ask_for_images(world, with_downloaded_images(facts, wanted), wanted)


def _why_stop(version: Version) -> str:
    return (
        f"intermediate version {version}: the newest {version.line} available to every control plane; use --via to "
        "choose another"
    )


async def plan_rollback(world: World, options: Options, short_run_id: str = "") -> PlannedRollback:
    """Inspect the cluster and its backups, run the checks, and create a plan that rolls back the last upgrade.

    With `short_run_id`, roll back that run's upgrade instead. Raises PreflightError if there is nothing to roll back.
    """
    options = await _with_hooks(world, options)
    downloads = await world.downloads.verify() if world.downloads else None
    facts = await gather(world, probe_workers="none", on_demand=("backups",))
    if failed_login := control_plane_login_error(facts):
        raise PreflightError(failed_login.message, failed_login.fix)
    names = [node.name for node in leader_first(facts)]
    chosen = choose_backups(newest_apiserver(facts), backups_of(facts.hosts, names), short_run_id)
    used_downloads = any(backup.uploads for backup in chosen.values())
    if used_downloads and downloads is None and downloads_directory.name not in options.waived:
        raise UsageError(
            "the upgrade used a downloads directory, which also has the files for its rollback, but none was given",
            fix="add --downloads-dir DIR, or set $UPGRADE_CP_DOWNLOADS_DIR; if the nodes can now reach a repository "
            f"and a registry, add --waive '{downloads_directory.name}=REASON@until=YYYY-MM-DD' instead",
        )
    target = target_of(chosen)
    source = require_node_with_objects(chosen, names)
    saved_question = f"saved-config-maps {chosen[source].name}"
    further: tuple[str, ...] = (saved_question, "rendered", "kubelet-settings", "kubeadm-objects")
    further += ("connection-hold", "changed-files")
    if downloads is None:
        further += (offers_question(target.line),)
    # probe every worker: it may have a newer kubelet installed that is not running yet
    facts = await gather(world, probe_workers="all", target=target, on_demand=further)
    facts = await _with_downloads(world, await ask_others_for_objects(world, facts), downloads)
    # hash them first, so that a change during the comparison makes the plan stale
    facts = replace(facts, replaced_objects=await read_replaced_objects(world.cluster))
    facts = replace(facts, config_maps=await read_config_maps(world.cluster))
    host = facts.hosts[source]
    saved = host if isinstance(host, Unknown) else host.saved_config_maps
    context = replace(
        context_of_options(options, facts, target, rollback=True),
        config_maps_before=saved if isinstance(saved, Unknown) else saved.settings,
    )

    def make(facts: Facts, check_results: tuple[CheckResult, ...], options: Options) -> Plan:
        return make_rollback_plan(facts, chosen, check_results, options)

    facts, context, options = await _with_steps(world, facts, context, options, make)
    check_results = run_checks(facts, context, options.waived)
    plan = make(facts, check_results, options)
    require_recordable(plan)
    return PlannedRollback(plan, context, check_results, chosen[source])


@dataclass(frozen=True, slots=True)
class PlannedRollback:
    """The plan, and the results of its checks."""

    plan: Plan
    context: CheckContext
    check_results: tuple[CheckResult, ...]
    backup: Backup
    """the backup from which kubeadm's ConfigMaps and add-ons are restored"""

    def undoes(self) -> str:
        """Describe the upgrade that the plan rolls back."""
        short_run_id, _, version = self.backup.name.partition("-")
        day = datetime.fromtimestamp(self.backup.made, UTC).date()
        return f"this plan rolls back the upgrade to {version} from {day} (run {short_run_id})"
