"""Checks, just before a drain or a rollout, that the plan accepts the loss of its pods' local data, and journals it."""

from collections.abc import Mapping, Sequence

from kubectl_upgrade.facts.machines.membership import objects_of_cluster
from kubectl_upgrade.facts.machines.read import read_machines
from kubectl_upgrade.facts.nodes import read_nodes
from kubectl_upgrade.facts.pods.placement import read_volumes
from kubectl_upgrade.facts.pods.read import moving_pod, read_moving_pods
from kubectl_upgrade.facts.raw_objects import namespaced_name
from kubectl_upgrade.model.cluster.nodes import MovingPod
from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.base import StepContext
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.workloads.evictions.data_advice import advice_for
from kubectl_upgrade.workloads.evictions.local_data import LocalData, Loss
from kubectl_upgrade.world import Json


class UnacceptedLossError(StepError):
    """A workload would lose state, and the plan does not accept that."""


async def check_drain(context: StepContext, on_node: Sequence[Json]) -> list[Loss]:
    """Return the local data that evicting these pods loses. Raises UnacceptedLossError unless the plan accepts it."""
    pods = [moving_pod(pod, ()) for pod in on_node]
    volumes = await context.replicas.immovable.current_volumes({claim for pod in pods for claim in pod.claims})
    known = {} if isinstance(volumes, Unknown) else volumes
    persistent = (known[claim] for pod in pods for claim in pod.claims if claim in known)
    has_host_paths = any(volume.is_unpinned_host_path for volume in persistent) or any(
        volume.kind == "hostPath" for pod in pods for volume in pod.local_volumes
    )
    nodes = await context.replicas.immovable.current_nodes() if has_host_paths else ()
    losses = LocalData(pods, nodes, known).losses({context.node.name})
    if blocking := [loss for loss in losses if loss.blocks(context.consent)]:
        # The advice depends on where the other replicas run.
        everywhere = await read_moving_pods(context.cluster, {})
        raise _refusal(blocking, LocalData(pods if isinstance(everywhere, Unknown) else everywhere, nodes, known))
    return losses


async def begin_drain(context: StepContext, on_node: Sequence[Json]) -> bool:
    """Check these pods, and journal what they lose. Returns whether they lose anything."""
    losses = await check_drain(context, on_node)
    uids = {namespaced_name(pod): pod["metadata"]["uid"] for pod in on_node}
    await _record_leaving(context, [moving_pod(pod, ()) for pod in on_node], losses, uids)
    return bool(losses)


async def begin_rollout(context: StepContext, uid: str, version: Version) -> None:
    """Journal what is lost with the Machines of this MachineDeployment or Cluster.

    Raises UnacceptedLossError unless the plan accepts all of it. Once the controllers have started, nothing checks.
    """
    nodes = await read_nodes(context.cluster)
    machines = objects_of_cluster(await read_machines(context.cluster), nodes)
    own = {
        uid,
        *(group.uid for cluster in machines.clusters if cluster.uid == uid for group in machines.members(cluster)),
    }
    deleted = machines.replaced(version, skipped={group.uid for group in machines.groups} - own)
    pods, volumes = await read_moving_pods(context.cluster, {}), await read_volumes(context.cluster)
    for unread in (pods, volumes, *map(Unknown, machines.unread)):
        if isinstance(unread, Unknown) and not context.consent.rollouts_skip_unread:
            message = f"could not judge the claims and volumes on the Machines to be deleted: {unread.reason}"
            raise UnacceptedLossError(message, fix="correct that, then run apply again")
    if isinstance(pods, Unknown):
        return
    data = LocalData(pods, nodes, {} if isinstance(volumes, Unknown) else volumes, deleted)
    losses, leaving = data.losses(), [pod for pod in pods if pod.node in deleted]
    if blocking := [loss for loss in losses if loss.blocks(context.consent)]:
        raise _refusal(blocking, data)
    unmanaged = (str(pod) for pod in leaving if not (pod.managed or pod.finishes))
    unlisted = sorted(name for name in unmanaged if not context.consent.covers_unmanaged(name))
    if unlisted and not context.consent.rollouts_delete_any_pod:
        raise UnacceptedLossError(
            f"no controller would recreate {some_of(unlisted)}: the rollout deletes such pods with their Machines",
            fix="move them, give them a controller or delete them, then run apply again",
        )
    await _record_leaving(context, leaving, losses, {})


def _refusal(blocking: Sequence[Loss], data: LocalData) -> UnacceptedLossError:
    first, *others = advice_for(blocking, data, in_run=True)
    problems = "; ".join(advice.problem for advice in (first, *others))
    which = "for the first of them: " if others else ""
    return UnacceptedLossError(problems, fix=f"{which}{first.fix}. Then run apply again")


async def _record_leaving(
    context: StepContext, pods: Sequence[MovingPod], losses: Sequence[Loss], uids: Mapping[str, str]
) -> None:
    """Journal the volumes and images of pods before they are evicted, so that no crash can hide a loss."""
    volumes = [
        journal_event.LostVolume(
            uid=uids.get(str(loss.pod), ""),
            workload=loss.owner,
            volume=str(loss.volume),
            node=loss.node,
            deleted=loss.how != "left-behind",
            state=loss.is_state,
        )
        for loss in losses
    ]
    images = [
        journal_event.PodImage(
            pod=str(pod), workload=pod.workload, container=image.container, tag=image.tag, digest=image.digest
        )
        for pod in pods
        for image in pod.images
    ]
    if volumes or images:
        await context.journal(journal_event.PodsLeaving(context.target.name, volumes=volumes, images=images))
