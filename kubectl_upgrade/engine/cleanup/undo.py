"""Reverts what an aborted run changed on nodes and in the cluster, or reports what remains."""

from collections.abc import Collection, Iterator
from contextlib import suppress
from functools import partial

from kubectl_upgrade.advice.lost_nodes import abort_without
from kubectl_upgrade.decisions.kept_settings import is_in_api
from kubectl_upgrade.engine.remote.actions import ActionRunner, newest_attempt, unit_stem
from kubectl_upgrade.engine.remote.fences import fence_node
from kubectl_upgrade.engine.resume.evidence import Traces
from kubectl_upgrade.engine.resume.phase import Phase
from kubectl_upgrade.engine.run_state.events import StepSays
from kubectl_upgrade.engine.run_state.run import Run, step_context
from kubectl_upgrade.facts.kubeadm.cluster_configuration import PATH, emulation, kubeadm_config
from kubectl_upgrade.facts.kubeadm.kubeadm_config_edits import with_etcd_tag
from kubectl_upgrade.facts.probe_hosts import probe_host
from kubectl_upgrade.model.errors import ApiError, StepError
from kubectl_upgrade.model.facts import HostFacts
from kubectl_upgrade.model.plan.inventory import ControlPlane
from kubectl_upgrade.model.plan.planned_machines import ClusterTopology, MachineDeployment
from kubectl_upgrade.model.run.node_records import RunRecord
from kubectl_upgrade.older_formats.marks import ETCD_TAG_ANNOTATION, etcd_pin
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.planfile.stages.targets import StageTarget, stage_targets, stages_of
from kubectl_upgrade.steps.api_objects import EDIT_KUBEADM_CONFIG, change_kubeadm_config
from kubectl_upgrade.steps.base import Action, Step
from kubectl_upgrade.steps.components.emulation import EndEmulation, finish_emulation
from kubectl_upgrade.steps.components.etcd import CANCEL, CANCEL_BY_HAND, AllowEtcdDowngrade
from kubectl_upgrade.steps.components.kubeadm import GIVE_BACK, KeepSettings, KubeadmApply
from kubectl_upgrade.steps.components.kubelet import RESTORE_SERVER_BY_HAND, KubeletViaEndpoint, KubeletViaOwnApiserver
from kubectl_upgrade.steps.machines import managed_object
from kubectl_upgrade.steps.retired import RetiredStep
from kubectl_upgrade.steps.targets import Managed, NodeTarget, WholeCluster, machine
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import Json

_VIA_OWN = KubeletViaOwnApiserver()


async def return_kubelet(run: Run, target: NodeTarget) -> None:
    """Point a control plane's kubelet back at its own API server, if the run has left it at the cluster's endpoint.

    That reverts the step kubelet-via-endpoint. Raises StepError if the kubelet does not become healthy. The abort can
    then be repeated.
    """
    if not isinstance(target, ControlPlane):
        return
    host = await probe_host(run.world.nodes, machine(target), "run")
    if not _is_via_endpoint(run, target, host):
        return
    await fence_node(run, target)
    run.note(f"{target.name}: restarting the kubelet, so that it uses this node's own API server again")
    act = undo_runner(run, target, host, _VIA_OWN.NAME)
    try:
        await act(_VIA_OWN.action(target, run.plan.cluster_configuration))
    except StepError as error:
        skip = f"kubectl upgrade-cp abort --without {target.name}"
        fix = f"fix the cause and abort again; or use `{skip}`, and then run {_by_hand(target)}"
        raise StepError(error.message, fix) from error
    run.note(f"{target.name}: {_VIA_OWN.TITLE}: done")


def manual_undo(run: Run, target: NodeTarget) -> str:
    """The manual fix for an unreachable node whose kubelet may still use the control plane endpoint; else empty."""
    history = run.history
    # without a journal, any step may have been started
    unsure = target.name in history.adopted or not history.nodes_visited()
    for _, via_own in _pairs(run, target):
        returned = str(via_own) in history.steps_done or str(via_own.target_id) in history.targets_done
        if not returned and (unsure or str(via_own.target_id) in history.targets_begun):
            return f"its kubelet may still use the control plane endpoint; to revert that, run {_by_hand(target)}"
    return ""


def _by_hand(target: NodeTarget) -> str:
    return f"on {target.name}: {RESTORE_SERVER_BY_HAND}"


def _pairs(run: Run, target: NodeTarget) -> Iterator[tuple[StepId, StepId]]:
    """Ids of kubelet-via-endpoint and of the step that undoes it, for each stage that has both for this target."""
    for hop, stage, targets in stages_of(run.plan):
        steps = {type(planned.step): planned for planned in stage.steps}
        if target in targets and KubeletViaEndpoint in steps and KubeletViaOwnApiserver in steps:
            stage_target = StageTarget(hop, stage, target)
            yield stage_target.id_of(steps[KubeletViaEndpoint]), stage_target.id_of(steps[KubeletViaOwnApiserver])


def _is_via_endpoint(run: Run, target: NodeTarget, host: HostFacts) -> bool:
    """Whether the run has started more kubelet-via-endpoint steps on the node than it has reverted.

    Only the node's records decide, because the plan may be a substitute for a lost one, with other steps.
    """
    if not isinstance(host.run, RunRecord):
        raise StepError(
            f"cannot read which actions have run on {target.name}: {host.run.reason}",
            fix=f"run abort again when it is reachable; {abort_without(target.name)}",
        )
    started: set[str] = set()
    reverted: set[str] = set()
    for unit in host.run.units:
        stem = unit.unit.rpartition("-")[0]
        if not stem.startswith(f"upgrade-cp-{run.short_id}-"):
            continue
        if unit.action[:1] == (KubeletViaEndpoint.NAME,):
            started.add(stem)
        elif unit.action[:1] == (_VIA_OWN.NAME,) and _has_succeeded(host, stem):
            reverted.add(stem)
    return len(started) > len(reverted)


def _has_succeeded(host: HostFacts, stem: str) -> bool:
    last = newest_attempt(host, stem)
    return last is not None and (last.state, last.exit_code) == ("exited", 0)


def undo_runner(run: Run, target: NodeTarget, host: HostFacts, action: str) -> ActionRunner:
    """Return a runner for an action of `abort`.

    `host` has the node's records, so a repeated abort finds its attempt.
    """
    step_id = StepId("abort", "abort", target.name, action)
    return ActionRunner(
        nodes=run.world.nodes,
        clock=run.world.clock,
        machine=machine(target),
        fence=run.fence,
        id=step_id,
        last=newest_attempt(host, unit_stem(run.fence.run, step_id)),
        progress=lambda line: run.watch(StepSays(step_id, line)),
        command="abort",
    )


async def cancel_etcd_downgrade(run: Run, without: Collection[str]) -> None:
    """Cancel the etcd downgrade that the run enabled, if any.

    Otherwise etcd would remain at the older minor version after the next upgrade. Members that were already downgraded
    do not change.
    """
    if not _has_reached(run, AllowEtcdDowngrade):
        return
    by_hand = f"to cancel the etcd downgrade manually, run on a control plane: {CANCEL_BY_HAND}"
    await _on_one_control_plane(run, without, CANCEL, "the etcd downgrade is cancelled", by_hand)


async def return_settings(run: Run, without: Collection[str]) -> None:
    """Restore the settings of API objects that kubeadm overwrote, in case the run was interrupted before it did so.

    Otherwise the next plan would mistake kubeadm's defaults for the cluster's own settings.
    """
    steps = run.plan.steps_of(KeepSettings)
    kept = [name for step in steps for name in step.settings if is_in_api(name)]
    if kept and _has_reached(run, KubeadmApply):
        by_hand = f"check whether kubeadm has overwritten these settings: {some_of(list(dict.fromkeys(kept)))}"
        done = "the API settings that the plan preserves have their original values"
        await _on_one_control_plane(run, without, GIVE_BACK, done, by_hand)


def _has_reached(run: Run, step: type[Step]) -> bool:
    """Whether a node may have started a stage with this step."""
    traces = Traces.of(run)
    return any(
        traces.phase(target) > Phase.UNTOUCHED for target in stage_targets(run.plan) if target.stage.steps_of(step)
    )


async def _on_one_control_plane(run: Run, without: Collection[str], action: Action, done: str, by_hand: str) -> None:
    """Run a cluster-wide action on one control plane. Report `done` on success, otherwise the manual fix."""
    for target in run.plan.control_planes:
        if target.name in without:
            continue
        host = await probe_host(run.world.nodes, machine(target), "run")
        try:
            await undo_runner(run, target, host, action.name)(action)
        except StepError as error:
            run.note(f"{error.message}; {by_hand}")
        else:
            run.note(done)
        return
    run.note(by_hand)


async def undo_pin(run: Run) -> None:
    """Remove the etcd tag that this run set in kubeadm-config, or kubeadm would keep it in every later upgrade.

    Upgraded members keep their version. An annotation on the ConfigMap records which run set the tag.
    """
    config_map = await run.api(lambda: run.world.cluster.get(PATH))
    pin = etcd_pin(config_map)
    planned = {getattr(step, "tag", None) for step in run.plan.steps_of(RetiredStep)}
    if not planned and pin.short_run_id != run.short_id:
        return  # before parsing, because an invalid ClusterConfiguration must not prevent an abort
    tag = kubeadm_config(config_map).etcd_image_tag
    if pin.short_run_id != run.short_id:
        if not pin.short_run_id and tag in planned - {run.plan.cluster_configuration.etcd_image_tag}:
            run.note(
                f"etcd.local.imageTag is {tag}, as in this plan, but there is no record that this run set it. "
                f"It is left unchanged, so kubeadm will keep etcd at that tag; to remove it: {EDIT_KUBEADM_CONFIG}"
            )
        return
    context = step_context(run, WholeCluster(), StepId("abort", "abort", "cluster", "unpin"))
    await run.api(lambda: change_kubeadm_config(context, _without_pin))
    if tag == pin.set_to:
        run.note(f"etcd.local.imageTag is restored to {pin.before}; upgraded etcd members keep their version")
    else:
        run.note(f"etcd.local.imageTag was changed to {tag} after this run set it; leaving it unchanged")


def _without_pin(config_map: Json) -> Json:
    """The patch that removes the annotation. It restores the previous tag, unless a user has set another one since."""
    pin = etcd_pin(config_map)
    patch: Json = {"metadata": {"annotations": {ETCD_TAG_ANNOTATION: None}}}
    if kubeadm_config(config_map).etcd_image_tag == pin.set_to:
        try:
            patch["data"] = {
                "ClusterConfiguration": with_etcd_tag(config_map["data"]["ClusterConfiguration"], pin.before)
            }
        except ValueError as error:
            raise StepError(
                f"restoring etcd.local.imageTag in kubeadm-config: {error}",
                fix=f"set it to {pin.before} ({EDIT_KUBEADM_CONFIG}; none means to remove the field), then abort again",
            ) from error
    return patch


async def undo_emulation(run: Run) -> None:
    """Remove the emulated version that this run set in kubeadm-config.

    Control planes are not restarted, so they keep emulating it.
    """
    marker = emulation(await run.api(lambda: run.world.cluster.get(PATH)))
    context = step_context(run, WholeCluster(), StepId("abort", "abort", "cluster", EndEmulation.NAME))
    if marker.short_run_id != context.short_run_id:
        return
    await run.api(lambda: finish_emulation(context))
    run.note("emulated-version was removed from kubeadm-config; API servers keep the flag until they are replaced")


async def release_rollouts(run: Run) -> None:
    """Remove this run's label from the rollouts that it started, and let them continue.

    Reverting them would replace all their Machines a second time. The label identifies them, so this does not need
    the journal.
    """
    for entry in run.plan.managed:
        try:
            ours = await run.api(partial(_remove_rollout_label, run, entry))
        except (ApiError, StepError) as error:
            run.note(f"{managed_object.kind_and_name(entry)}: {error.message}: left unchanged")
            continue
        if ours:
            run.note(
                f"{managed_object.kind_and_name(entry)}: its controllers continue the rollout that this run "
                f"started (from {entry.version}); to follow it: {managed_object.get_command(entry)}"
            )


async def release_skipped_rollouts(run: Run, absent: frozenset[str]) -> None:
    """Like `release_rollouts`, for objects that are skipped because others changed them. `absent` has their uids."""
    for entry in run.plan.managed:
        if entry.uid not in absent:
            continue
        with suppress(ApiError, StepError):  # replaced, gone or not readable: there is no label of ours to remove
            if await run.api(partial(_remove_rollout_label, run, entry)):
                run.note(f"{managed_object.kind_and_name(entry)}: this run no longer tracks it; its rollout continues")


async def _remove_rollout_label(run: Run, entry: MachineDeployment | ClusterTopology) -> bool:
    """Remove this run's label from a Cluster API object, and return whether it had one."""
    target = Managed.of(entry)
    return await managed_object.forget(step_context(run, target, StepId("abort", "abort", target.name, "forget")))
