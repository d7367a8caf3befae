"""Compares a cluster with its plan, and runs the checks, before `apply` starts or resumes a run.

Start reading at `examine`. *Drift* is a change of the cluster since the plan was created. A run's *marks* are its
labels and cordons on Nodes, and its *units* are the records of the scripts that it has run on nodes.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

from kubectl_upgrade.advice.lost_nodes import abort_without
from kubectl_upgrade.checks import CHECKS, CheckResult, blockers, run_checks
from kubectl_upgrade.checks.base import Finding, Level, systems
from kubectl_upgrade.checks.grouping import grouped_results
from kubectl_upgrade.decisions.clocks import ClockOffset, skew
from kubectl_upgrade.decisions.failed_logins import control_plane_login_error
from kubectl_upgrade.engine.preflight.downloads import check_workers_without_uploads, verify_downloads
from kubectl_upgrade.engine.preflight.unlisted_settings import require_listed_settings
from kubectl_upgrade.engine.resume.evidence import Traces
from kubectl_upgrade.engine.resume.recorded_progress import (
    awaiting_turn,
    changed_and_visited,
    finished_targets,
    steps_by_units,
)
from kubectl_upgrade.engine.run_state.history import History, JournalState
from kubectl_upgrade.engine.run_state.retry import PREFLIGHT_RETRY_SECONDS, retry_api
from kubectl_upgrade.engine.try_pod.in_run import is_baseline_stage
from kubectl_upgrade.facts.certificates import unrenewed_serving_certificates
from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.facts.hosts.packages import changed_files_question
from kubectl_upgrade.facts.kept_pods import ask_for_kept_pods
from kubectl_upgrade.facts.kubeadm.config_maps import read_replaced_objects
from kubectl_upgrade.facts.machines.dry_runs import with_dry_runs
from kubectl_upgrade.facts.pace import Pace, pace_of
from kubectl_upgrade.facts.pods.images import read_pod_images
from kubectl_upgrade.facts.probe_hosts import probe_hosts
from kubectl_upgrade.model.errors import AccessError, AlreadyDoneError, PlanError, PreflightError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.names import NAMESPACE
from kubectl_upgrade.model.plan.inventory import PoolNode
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.planfile.drift.detect import Drifts, drift_of
from kubectl_upgrade.planfile.drift.expected import Progress, changed_in_turn
from kubectl_upgrade.planfile.plan import Hop, Plan
from kubectl_upgrade.planfile.stages.kubelet_restarts import drained_within_minor
from kubectl_upgrade.planfile.stages.targets import stage_targets
from kubectl_upgrade.planfile.summary.node_versions import NodeVersions, node_versions, planned_versions
from kubectl_upgrade.planner.check_context import context_of_plan
from kubectl_upgrade.steps.maintenance.operating_system import InstallUpdates
from kubectl_upgrade.steps.maintenance.reboot import RebootStep
from kubectl_upgrade.steps.software.binaries import InstallKubeadm
from kubectl_upgrade.steps.targets import Managed, WholeCluster
from kubectl_upgrade.text.formatting import several, some_of
from kubectl_upgrade.world import Machine, World

# these checks may fail on a node that the run is upgrading; the run's own waits verify the node afterwards
_WHILE_WORKED_ON = frozenset({"node-answers", "nodes-ready", "nodes-reachable", "version-skew"})
# facts that only `plan` gathers. Packages and images are not listed, because the first stage downloads them
_PLAN_ONLY_FACTS = frozenset({"containerd", "configured-paths", "kubelet-settings", "rendered"})


@dataclass(frozen=True, slots=True, kw_only=True)
class Examined:
    """The result for a cluster that matches its plan and passes the checks."""

    check_results: tuple[CheckResult, ...]
    notes: tuple[str, ...]
    """messages about nodes that are skipped or not in the plan, with the reason"""
    absent: frozenset[str]
    """uids of the plan's workers and MachineDeployments that are skipped"""
    changed: frozenset[str]
    """names of nodes and rollouts that the run has started, according to its journal or to its marks on them"""
    visited: frozenset[str]
    """names of nodes that have units of the run, even if only of non-disruptive stages"""
    finished: tuple[str, ...]
    """finished targets (`hop/stage/target`), according to the nodes"""
    serving_certificates: tuple[str, ...] = ()
    """as in the journal's event `Neighbours`"""
    pace: Pace
    versions: tuple[NodeVersions, ...]
    clocks_ahead: Mapping[str, float]
    """node → how far its clock is ahead of this machine's at least. The empty name stands for the API servers"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Comparison:
    """How a cluster compares with its plan, before the checks run."""

    run: str
    """id of the unfinished run; empty for a new one"""
    facts: Facts
    drifts: Drifts
    changed: frozenset[str]
    """names of nodes and rollouts that the run has started, according to its journal or to its marks on them"""
    visited: frozenset[str]
    """names of nodes that have units of the run, even if only of non-disruptive stages"""
    finished: tuple[str, ...]
    """finished targets (`hop/stage/target`), according to the nodes"""
    half_done: frozenset[str]
    """`changed` without control planes that wait for their turn; empty between two hops"""


async def examine(world: World, plan: Plan, history: History | None = None, *, run: str = "") -> Examined:
    """Gather facts, compare them with the plan, and run the checks.

    To resume a run, pass its `history`, or its id as `run` if the journal is on another machine.

    Raises PlanError if the plan is stale or a waiver has expired, AccessError if a control plane cannot be compared,
    and PreflightError if a check finds a blocker. Once the run has changed nodes, problems on workers no longer stop
    it: it skips those workers or waits for them. Raises AlreadyDoneError if a new run would have nothing to do.
    """
    downloads, notes = await verify_downloads(world, plan, is_resumed=bool(history or run))
    comparison = await compare(world, plan, history, run=run)
    facts, drifts = comparison.facts, comparison.drifts
    if not comparison.half_done:
        _require_valid_waivers(world, plan)
    _require_comparable(comparison)
    _require_no_drift(plan, comparison)
    waived = frozenset(waiver.check for waiver in plan.waivers)
    if not comparison.run:
        _require_work_left(plan, comparison)
        _require_plan_without_blockers(plan, waived)
        await require_listed_settings(world, plan, facts)
        if plan.managed and plan.hops:
            facts = await with_dry_runs(world.cluster, facts, [hop.to for hop in plan.hops])
    notes += check_workers_without_uploads(plan, facts, drifts, is_resumed=bool(comparison.run))
    context = context_of_plan(plan, facts, comparison.run)
    with_pods = partial(ask_for_kept_pods, world, facts, context.restarts_under_pods.keys(), context.undrained)
    facts = await retry_api(world.clock, with_pods, PREFLIGHT_RETRY_SECONDS)
    if plan.downloads:
        pod_images = await retry_api(world.clock, partial(read_pod_images, world.cluster), PREFLIGHT_RETRY_SECONDS)
        facts = replace(facts, pod_images=pod_images, downloads=downloads)
    check_results = run_checks(facts, context, waived, plan.covered_losses)
    blocking = _each_once(_blocking(check_results, facts, comparison.half_done))
    if blocking:
        message = f"the checks found {several(len(blocking), 'blocker')}:\n{_indented(blocking)}"
        raise PreflightError(message, fix="fix the problems listed above")
    # the remaining blockers only warn: the run's own waits check them
    results = tuple(
        replace(result, result="warn") if result.result == "blocker" else result for result in check_results
    )
    skipped = {worker.name: worker for worker in drifts.skipped}
    absent = frozenset(target.uid for target in _skippable(plan) if target.name in skipped)
    notes += [f"{worker.name} {worker.why}: skipped" for worker in drifts.skipped]
    notes += [f"{name} is not in the plan: it will not be changed" for name in drifts.new]
    planned = planned_versions(plan, facts.machines.owners)
    planned = {(node, component): to for (node, component), to in planned.items() if node not in skipped}
    return Examined(
        check_results=results,
        notes=tuple(notes),
        absent=absent,
        changed=comparison.changed,
        visited=comparison.visited,
        finished=comparison.finished,
        serving_certificates=unrenewed_serving_certificates(facts),
        pace=pace_of(facts, timed=True),
        versions=node_versions(facts.nodes, facts.static_pods, planned),
        clocks_ahead=_clocks_ahead(facts),
    )


def _clocks_ahead(facts: Facts) -> dict[str, float]:
    """Return the value of `Examined.clocks_ahead`.

    `host.asked` has our times before and after reading a node's clock.
    """
    ahead = {}
    for node, host, system in systems(facts):
        if not isinstance(host.asked, Unknown):
            offset = ClockOffset(system.clock - host.asked[1], system.clock - host.asked[0])
            ahead[node.name] = skew(offset, ClockOffset(0, 0))
            if node.control_plane:
                ahead[""] = ahead[node.name]
    return ahead


async def compare(world: World, plan: Plan, history: History | None = None, *, run: str = "") -> Comparison:
    """Gather facts, and compare them with the plan and with the run's changes so far. For arguments, see `examine`."""
    run = history.journal.run if history else run
    # an API server may be restarting: the run's client may have died during its upgrade
    namespace = await retry_api(world.clock, lambda: world.cluster.get(NAMESPACE), PREFLIGHT_RETRY_SECONDS)
    require_planned_cluster(plan, namespace["metadata"]["uid"])
    target = None if plan.drains_all or drained_within_minor(plan) else plan.cluster.to
    questions: tuple[str, ...] = ("reboot",) if plan.steps_of(RebootStep) else ()
    if questions or plan.steps_of(InstallUpdates):
        questions += ("etcd-services",)
    # a resumed run has replaced files itself; engine/handlers/edited_units.py protects its remaining nodes
    if not run and (plan.containerd or plan.steps_of(InstallKubeadm)):
        questions += (changed_files_question(plan.containerd),)
    facts = await retry_api(
        world.clock, lambda: gather(world, target=target, on_demand=questions), PREFLIGHT_RETRY_SECONDS
    )
    if plan.replaced_objects is not None or plan.reviewed_configuration is not None:
        objects = await retry_api(world.clock, lambda: read_replaced_objects(world.cluster), PREFLIGHT_RETRY_SECONDS)
        facts = replace(facts, replaced_objects=objects)
    changed_in_journal = history.changed_nodes(plan) if history else frozenset[str]()
    changed = changed_in_journal
    visited: frozenset[str] = frozenset()
    if run:
        facts = await _probe_changed_workers(world, plan, facts, changed_in_journal)
        changed_by_marks, visited = changed_and_visited(plan, run, facts)
        changed = changed_in_journal | changed_by_marks
    between_hops = history is not None and changed == changed_in_journal and not _has_half_done_hop(plan, history)
    finished = finished_targets(plan, run, facts)
    journal = history or JournalState()
    traces = Traces(plan, run, journal, bool(history and history.is_complete)).add(facts.nodes, facts.hosts)
    progress = Progress(
        short_run_id=run[:8],
        changed=changed,
        steps_done=frozenset(journal.steps_done | steps_by_units(plan, run, facts.hosts)),
        targets_done=frozenset({*journal.targets_done, *finished}),
        awaiting_turn=awaiting_turn(traces),
    )
    return Comparison(
        run=run,
        facts=facts,
        drifts=drift_of(plan, facts, progress),
        changed=changed,
        visited=visited,
        finished=finished,
        half_done=frozenset() if between_hops else changed_in_turn(plan, progress),
    )


def require_planned_cluster(plan: Plan, uid: str) -> None:
    """Raise PlanError if this is not the plan's cluster. Call it before contacting nodes, which may be unreachable."""
    if uid != plan.cluster.uid:
        raise PlanError(
            f"the plan is for the cluster {plan.cluster.name}, whose kube-system namespace has the uid "
            f"{plan.cluster.uid}; in the current cluster it has the uid {uid}",
            fix="select the plan's cluster with --context or --kubeconfig, or create a new plan for this one",
        )


def _require_comparable(comparison: Comparison) -> None:
    """Raise AccessError if facts that the comparison needs could not be read."""
    if not comparison.drifts.unknown:
        return
    error = control_plane_login_error(comparison.facts) or AccessError(
        f"cannot compare the cluster with the plan:\n{_indented(comparison.drifts.unknown)}",
        fix="run the same command again when the nodes listed above are reachable",
    )
    fix = error.fix
    if comparison.run:
        fix += f". For each such node: {abort_without('NODE')}"
    raise AccessError(error.message, fix=fix)


def _require_no_drift(plan: Plan, comparison: Comparison) -> None:
    """Raise PlanError if the cluster has changed in a way that makes the plan stale."""
    facts, refused = comparison.facts, comparison.drifts.refused
    if not refused:
        return
    versions = {facts.kubeadm_config.kubernetes_version, *(node.kubelet for node in facts.linux)}
    # an aborted run may have replaced a kubelet, but not yet its package
    versions |= {version for node in facts.linux for version in facts.programs(node)}
    if not comparison.changed and versions == {plan.cluster.to} and not plan.is_maintenance:
        raise PlanError(f"the cluster is already at {plan.cluster.to}", fix="this plan has nothing left to do")
    fix = "create a new plan"
    if comparison.changed:
        fix = f"end this run with `kubectl upgrade-cp abort`, then {fix}"
    raise PlanError(
        f"the plan is stale, because the cluster has changed since it was created:\n{_indented(refused)}", fix=fix
    )


def _require_work_left(plan: Plan, comparison: Comparison) -> None:
    """Raise AlreadyDoneError if the plan changes only workers, and all of them have reached its target since."""
    changing = (stage_target.target for stage_target in stage_targets(plan) if stage_target.stage.changes_targets)
    names = {target.name for target in changing if not isinstance(target, WholeCluster)}
    skipped = {worker.name for worker in comparison.drifts.skipped}
    if names and names <= skipped and _are_at_target(plan, comparison.facts, names):
        raise AlreadyDoneError(f"the workers of this plan are already at {plan.cluster.to}; nothing was changed")


def _are_at_target(plan: Plan, facts: Facts, names: set[str]) -> bool:
    """Whether these nodes have only binaries of the plan's target. That says nothing about a maintenance."""
    at_target = {node.name for node in facts.linux if {node.kubelet, *facts.programs(node)} == {plan.cluster.to}}
    return not plan.is_maintenance and names <= at_target


async def _probe_changed_workers(world: World, plan: Plan, facts: Facts, changed: frozenset[str]) -> Facts:
    """Also probe the workers that this run may have finished: those whose kubelet has changed, or all of them in a
    maintenance, which changes no version.
    """
    kubelets = {node.name: node.kubelet for node in facts.workers}
    known = changed | facts.hosts.keys()
    suspects = [
        Machine(worker.name, worker.address)
        for pool in plan.pools
        for worker in pool.nodes
        if worker.name in kubelets
        and worker.name not in known
        and (plan.is_maintenance or kubelets[worker.name] != pool.kubelet)
    ]
    return replace(facts, hosts={**facts.hosts, **await probe_hosts(world.nodes, suspects, ("run",))})


def _has_half_done_hop(plan: Plan, history: History) -> bool:
    """Whether the run has started a hop and not finished it.

    Between two hops the cluster is consistent, so every blocker stops the run there, as it would stop a new run. This
    also returns True when all hops are done, because nothing should stop the cleanup.
    """
    left = [hop for hop in plan.hops if not _is_done(plan, history, hop)]
    return bool(history.adopted) or not left or any(history.changed_nodes(plan, hop) for hop in left)


def _is_done(plan: Plan, history: History, hop: Hop) -> bool:
    needed = (
        stage_target
        for stage_target in stage_targets(plan)
        if stage_target.hop is hop and not (is_baseline_stage(stage_target.stage) or stage_target.stage.ignores_only)
    )
    return history.targets_done.issuperset(map(str, needed))


def _require_plan_without_blockers(plan: Plan, waived: Collection[str]) -> None:
    """Raise PreflightError if the plan records a blocker of a check that `apply` lacks the facts to repeat."""
    plan_only = {name for name, check in CHECKS.items() if _PLAN_ONLY_FACTS.intersection(check.scripts)}
    blocking = []
    for entry in plan.preflight:
        if entry.result == "blocker" and entry.check in plan_only and entry.check not in waived:
            where = f"{entry.node}: " if entry.node else ""
            blocking.append(f"{entry.check}: {where}{entry.message}")
    if blocking:
        raise PreflightError(
            f"this plan had {several(len(blocking), 'blocker')} when it was created:\n{_indented(blocking)}",
            fix="fix the problems listed above, then create a new plan: only `plan` runs these checks",
        )


def _require_valid_waivers(world: World, plan: Plan) -> None:
    today = world.clock.now().date()
    for waiver in plan.waivers:
        if waiver.is_expired(today):
            raise PlanError(
                f"the waiver for {waiver.check} expired on {waiver.until} ({waiver.reason})",
                fix="fix the cause, or create a new plan with a new waiver",
            )


def _blocking(check_results: Sequence[CheckResult], facts: Facts, changed: frozenset[str]) -> list[CheckResult]:
    """The blockers that stop this run.

    Once the run has changed nodes, blockers on workers are ignored: a half-finished hop is worse than an unhealthy
    worker, and the pool's gate counts those workers.
    """
    if not changed:
        return list(blockers(check_results))
    workers = {node.name for node in facts.nodes if not node.control_plane}
    return [blocker for blocker in blockers(check_results) if not _is_tolerated(blocker, workers, changed)]


def _is_tolerated(check_result: CheckResult, workers: set[str], changed: frozenset[str]) -> bool:
    """Whether a run that has already changed nodes continues despite this blocker."""
    node = check_result.finding.node if check_result.finding else None
    if check_result.check == "no-upgrade-in-process":
        return False  # two upgrades at once are worse than one that waits
    if CHECKS[check_result.check].blocks_only_before_start:
        return True
    return node in workers or (node in changed and check_result.check in _WHILE_WORKED_ON)


def _skippable(plan: Plan) -> Iterator[PoolNode | Managed]:
    """Targets that are skipped if they are gone."""
    yield from (worker for pool in plan.pools for worker in pool.nodes)
    yield from map(Managed.of, plan.managed)


def _each_once(blocking: Sequence[CheckResult]) -> list[CheckResult]:
    """Merge blockers that differ only in their node."""
    return [
        CheckResult(text.check, "blocker", Finding(Level.BLOCKER, text.message, some_of(nodes), text.fix))
        for text, nodes in grouped_results(blocking)
    ]


def _indented(lines: Sequence[object]) -> str:
    return "\n".join(f"  {line}" for line in lines)
