"""The steps `drain-node` and `uncordon-node`, which take a node out of service and return it.

A step's fields are its options in the plan, and the manual is generated from their docstrings. The evictions themselves
are in `evictions.py`. A cordon is annotated with the run's ID, so that a run never lifts somebody else's.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Literal

from kubectl_upgrade.decisions.wait_limit import DRAIN_CAP_SECONDS, DRAIN_SECONDS, WaitLimit
from kubectl_upgrade.facts.pods.read import PdbMatcher, by_namespace, controller, moving_pod, must_move
from kubectl_upgrade.facts.raw_objects import namespaced_name
from kubectl_upgrade.model.cluster.local_volumes import Consent
from kubectl_upgrade.model.cluster.nodes import MovingPod
from kubectl_upgrade.model.errors import NodeSkippedError, StepError
from kubectl_upgrade.model.names import CORDON_ANNOTATION
from kubectl_upgrade.model.plan.types import Seconds
from kubectl_upgrade.steps.api_objects import change_node, read_node
from kubectl_upgrade.steps.base import EvictionRefusedError, Permission, Step, StepContext, step
from kubectl_upgrade.steps.draining.delays import expected_delays
from kubectl_upgrade.steps.draining.evictions import Evictions
from kubectl_upgrade.steps.draining.surge import cancel_restarts, surged_deployment
from kubectl_upgrade.steps.draining.unfinished_work import UnfinishedWork, UnfinishedWorkError
from kubectl_upgrade.steps.effects import NODE, Effects, Site, api, only
from kubectl_upgrade.steps.local_data import UnacceptedLossError, check_drain
from kubectl_upgrade.steps.targets import Worker
from kubectl_upgrade.steps.try_pod import TEST_POD
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.workloads.evictions.holds import may_need_majority
from kubectl_upgrade.world import Json


@step(
    "cordon and drain",
    work="drain",
    seconds=(9, 6),  # typical durations: on a control plane, and on a worker
    restarts=(),
    software="none",
    requires=None,
    before_actions=True,  # a resumed run does not drain again once the node's actions are done
    until="uncordon-node",  # actions after that step do not need the drain
    undo="uncordon-node",
    changes={"cordoned"},
    permissions=(
        Permission(verb="list", resource="pods"),
        Permission(verb="create", resource="pods/eviction"),
    ),
)
class DrainNode(Step):
    """Cordon the node and evict its pods, except those of DaemonSets and static pods. PodDisruptionBudgets and each
    pod's own grace period are respected. A drain only uses the API; nothing runs on the node.

    Only pods that are on the node at the cordon are evicted. The last Ready replica of a workload stays until another
    one is Ready, unless no other node can take the workload. The only pod of a Deployment in the plan's `surge` is
    not evicted: a rolling restart replaces it.

    If a pod would lose state in an emptyDir or a hostPath, and `mayLose` does not name it, nothing is evicted: the run
    skips a worker, and stops at a control plane node.

    A drain has up to three phases, which share its timeout. First, it waits for pods whose `unfinishedWork`
    an eviction would lose. Then it evicts most pods. Last, it evicts the pods that cannot run on another node and whose
    workload is down without them. A phase ends early enough to leave the later ones time for their evictions.

    If the plan has test pods, the drain only starts once kube-scheduler has responded to one.

    If the drain times out, the node is uncordoned, provided that this run cordoned it. The run then stops, or continues
    with the other nodes.
    """

    timeout_seconds: Seconds = DRAIN_SECONDS
    max_timeout_seconds: Seconds = DRAIN_CAP_SECONDS
    """the total to which the timeout may be extended. The timeout starts again after each progress, and while the
    drain may be waiting for a node that the run has drained earlier. It is longer if a pod's grace period, probes or
    activeDeadlineSeconds need more time. If it equals `timeoutSeconds`, that limits the whole drain
    """
    on_timeout: Literal["stop", "skip-node"] = "stop"
    """`skip-node`: leave this worker at its version and continue with the others; the run ends with a list of skipped
    nodes
    """
    empty_dir: Literal["delete", "stop"] = "delete"
    """what to do with pods that have emptyDir volumes for scratch space, which an eviction deletes"""
    unmanaged_pods: Literal["delete", "stop"] = "stop"
    """what to do with pods that no controller would recreate, unless `mayLose` or a waiver names them"""
    unfinished_work: Literal["evict", "wait", "wait-then-evict"] = "wait"
    """what to do with pods whose work an eviction would lose. These are pods without a controller that run to
    completion, pods of Jobs with no retry left, busy GitHub runners, and pods that can finish and have an autoscaler's
    do-not-evict annotation. With `wait`, if they do not finish in time, the run skips a worker, or stops at a control
    plane
    """
    keep_majority: bool = True
    """keep a majority of each StatefulSet Ready if it has no PodDisruptionBudget"""
    failed_surge: Literal["stop", "evict"] = "stop"
    """what to do if a rolling restart does not replace the only pod of a Deployment in `surge`. `evict`: cancel the
    restart and evict the pod, unless the new pod's containers could not even be started
    """

    def effects(self, site: Site) -> Effects:
        yield from only("if the plan has test pods", TEST_POD)
        yield api("patch", "nodes", NODE, "cordons it")
        yield api("create", "pods/eviction", "*/*", "the pods on this node")
        for name in site.surge:
            yield api("patch", "deployments", name, "a rolling restart")

    @property
    def cap_seconds(self) -> int:
        return max(self.timeout_seconds, self.max_timeout_seconds)

    async def run(self, context: StepContext) -> None:
        limit = WaitLimit(self.timeout_seconds, self.cap_seconds)
        evictions = Evictions(
            context, partial(self._require_evictable, context.consent), limit, falls_back=self.failed_surge == "evict"
        )
        try:
            pdbs = await self._check_pods(context)
            is_resumed = _is_cordoned_by_run(await read_node(context), context)
            await cordon(context)
            if self.unfinished_work != "evict":
                may_lose = partial(self._may_lose, context.consent)
                await UnfinishedWork(context, pdbs, evictions.remaining, may_lose, limit).wait()
            await evictions.begin(resumed=is_resumed, needs_majority=partial(self._needs_majority, pdbs))
            await evictions.finish()
        except EvictionRefusedError as error:
            message = await _give_up(context, evictions, error.message)
            raise StepError(message, f"{error.fix}, then run apply again") from error
        except StepError as error:
            message = await _give_up(context, evictions, error.message)
            if isinstance(error, UnfinishedWorkError | UnacceptedLossError) and isinstance(context.node, Worker):
                # The fix is part of the message, because the list of skipped nodes shows only messages.
                raise NodeSkippedError(f"{message}; {error.fix}", fix=error.fix) from error
            if self.on_timeout == "skip-node":
                raise NodeSkippedError(message, fix=error.fix) from error
            raise StepError(message, fix=error.fix) from error

    async def _check_pods(self, context: StepContext) -> Mapping[str, Sequence[PdbMatcher]]:
        """Print what will delay the drain, and return the PodDisruptionBudgets by namespace. Raises
        EvictionRefusedError or UnacceptedLossError, before the cordon, if the plan forbids an eviction.
        """
        on_node = await context.cluster.list("/api/v1/pods", fields=f"spec.nodeName={context.node.name}")
        pods = [pod for pod in on_node if must_move(pod) and not pod["metadata"].get("deletionTimestamp")]
        # A pod that may finish first is not checked yet. If it is still there later, each round of evictions checks it.
        self._require_evictable(context.consent, [pod for pod in pods if not self._may_finish_first(pod)])
        await check_drain(context, pods)
        evicted = [pod for pod in pods if not surged_deployment(context, pod)]
        matchers = await context.replicas.health.pdbs.fresh()
        for line in expected_delays(evicted, matchers, self.cap_seconds):
            context.notify(f"this will delay the drain: {line}")
        return by_namespace(matchers)

    def _may_finish_first(self, pod: Json) -> bool:
        """Whether the drain waits for this pod to complete, so that it may never have to be evicted."""
        return self.unfinished_work != "evict" and moving_pod(pod, ()).finishes

    def _may_lose(self, consent: Consent, pod: MovingPod) -> bool:
        """Whether the plan allows evicting this pod if it has not finished its work in time."""
        return self.unfinished_work == "wait-then-evict" or (not pod.managed and self._may_delete(consent, str(pod)))

    def _may_delete(self, consent: Consent, name: str) -> bool:
        """For a pod without a controller."""
        return self.unmanaged_pods == "delete" or consent.covers_unmanaged(name)

    def _needs_majority(self, pdbs: Mapping[str, Sequence[PdbMatcher]], pod: Json) -> bool:
        """Whether the drain must keep a majority of this pod's workload Ready."""
        pdbs_of_namespace = pdbs.get(pod["metadata"]["namespace"], ())
        return self.keep_majority and may_need_majority(moving_pod(pod, pdbs_of_namespace))

    def _require_evictable(self, consent: Consent, pods: Sequence[Json]) -> None:
        """Raise EvictionRefusedError if the plan forbids evicting any of these pods."""
        # For a pod that could have finished, `_may_lose` has already decided whether it may be evicted.
        unmanaged = [
            namespaced_name(pod) for pod in pods if controller(pod) is None and not self._may_finish_first(pod)
        ]
        if names := [name for name in unmanaged if not self._may_delete(consent, name)]:
            raise EvictionRefusedError(
                f"no controller would recreate {some_of(names)}",
                fix="move them or give them a controller; to lose them, delete them, or abort and make a new plan "
                f"with `--may-lose {names[0]}`",
            )
        if self.empty_dir == "stop":
            names = [namespaced_name(pod) for pod in pods if _has_empty_dir(pod)]
            if names:
                raise EvictionRefusedError(
                    f"{some_of(names)} would lose the data in emptyDir volumes",
                    fix="move them, or abort and make a new plan with `emptyDir: delete`",
                )


@step("uncordon", work="housekeeping", seconds=1, restarts=(), software="none", requires=None, changes={"cordoned"})
class UncordonNode(Step):
    """Uncordon the node if this run cordoned it. A node that somebody else cordoned stays cordoned."""

    def effects(self, site: Site) -> Effects:
        yield api("patch", "nodes", NODE, "uncordons it")

    async def done(self, context: StepContext) -> bool:
        return not _is_cordoned_by_run(await read_node(context), context)

    async def run(self, context: StepContext) -> None:
        await uncordon(context)


async def cordon(context: StepContext) -> None:
    """Cordon the node, and annotate it with this run in the same patch. Does nothing if it is already cordoned."""

    def cordon_patch(node: Json) -> Json | None:
        if node.get("spec", {}).get("unschedulable"):
            return None
        return {"metadata": {"annotations": {CORDON_ANNOTATION: context.short_run_id}}, "spec": {"unschedulable": True}}

    await change_node(context, cordon_patch)


async def uncordon(context: StepContext) -> bool:
    """Uncordon the node if this run cordoned it. Returns whether it did."""

    def uncordon_patch(node: Json) -> Json | None:
        if not _is_cordoned_by_run(node, context):
            return None
        return {"metadata": {"annotations": {CORDON_ANNOTATION: None}}, "spec": {"unschedulable": None}}

    return await change_node(context, uncordon_patch)


def _has_empty_dir(pod: Json) -> bool:
    return any(volume.kind == "emptyDir" for volume in moving_pod(pod, ()).local_volumes)


def _is_cordoned_by_run(node: Json, context: StepContext) -> bool:
    annotations = node["metadata"].get("annotations", {})
    return bool(annotations.get(CORDON_ANNOTATION) == context.short_run_id)


async def _give_up(context: StepContext, evictions: Evictions, cause: str) -> str:
    """End a failed drain: cancel its rolling restarts and lift its cordon. Returns the message for its error."""
    context.replicas.give_up(context.node.name)
    await cancel_restarts(context)
    await evictions.record_stayed()
    was_uncordoned = await uncordon(context)
    cordon_state = "the node was uncordoned" if was_uncordoned else "this run did not cordon it"
    return f"drain of {context.node.name}: {cause}; {cordon_state}; its kubelet is still running"
