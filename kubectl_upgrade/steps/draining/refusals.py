"""Explains why the API refuses an eviction: which PodDisruptionBudget protects the pod, and what it lacks."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from kubectl_upgrade.facts.forbidden import unless_forbidden
from kubectl_upgrade.facts.pods.read import PdbMatcher, moving_pod, read_pdbs
from kubectl_upgrade.facts.raw_objects import is_ready, namespaced_name
from kubectl_upgrade.model.awaited import AwaitedPod
from kubectl_upgrade.model.cluster.nodes import Pdb
from kubectl_upgrade.model.errors import ApiError, StepError
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.steps.base import StepContext
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.workloads.evictions.holds import may_wait_for_other_pods
from kubectl_upgrade.workloads.replicas import reason_of
from kubectl_upgrade.world import Json

# seconds for which an explanation is cached: many pods may wait for the same PodDisruptionBudget
_FRESH_SECONDS = 10.0


@dataclass(slots=True)
class Refusals:
    """Explains the refused evictions of one drain."""

    context: StepContext
    _known: dict[str, tuple[float, str]] = field(default_factory=dict)
    """a pod's namespace and labels → when its explanation expires, and the explanation"""
    _awaited: dict[str, list[AwaitedPod]] = field(default_factory=dict)
    """the same key → the pods of its PodDisruptionBudget that are not Ready"""
    _budgets: dict[str, Pdb] = field(default_factory=dict)
    """the same key → its PodDisruptionBudget"""

    def blocked_by_controllers(self, refused: Sequence[Json]) -> set[str]:
        """The uids of the pods whose eviction an application's controller may be blocking, with a PDB or a webhook."""
        budgets = {pod["metadata"]["uid"]: self._budgets.get(_key(pod)) for pod in refused}
        known = [budget for budget in budgets.values() if budget]
        return {uid for uid, budget in budgets.items() if not budget or may_wait_for_other_pods(budget, known)}

    def awaited(self, pod: Json) -> list[AwaitedPod]:
        """The pods that were not Ready when this pod's eviction was last refused."""
        return self._awaited.get(_key(pod), [])

    async def why(self, pod: Json, error: ApiError) -> str:
        """Name the PodDisruptionBudget that protects the pod, what it lacks, and which of its pods are not Ready.

        Raises StepError when two PDBs select the pod, because the Eviction API never evicts such a pod
        (https://kubernetes.io/docs/tasks/run-application/configure-pdb/).
        """
        key = _key(pod)
        now = self.context.clock.monotonic()
        until, reason = self._known.get(key, (0.0, ""))
        if now >= until:
            self._awaited[key] = []
            reason = await self._explain(pod, error)
            self._known[key] = now + _FRESH_SECONDS, reason
        return reason

    async def _explain(self, pod: Json, error: ApiError) -> str:
        namespace = pod["metadata"]["namespace"]
        matchers = await read_pdbs(self.context.cluster, namespace)
        if isinstance(matchers, Unknown):
            return f"{error.message} (its PDB could not be read: {matchers.reason})"
        labels = pod["metadata"].get("labels") or {}
        holding = [matcher for matcher in matchers if matcher.selects(labels)]
        if len(holding) > 1:
            names = " and ".join(matcher.budget.name for matcher in holding)
            raise StepError(
                f"PDBs {names} both select {namespaced_name(pod)}: the Eviction API never evicts such a pod",
                fix=f"make sure that only one PDB selects each pod: kubectl -n {namespace} get pdb",
            )
        if not holding:
            return error.message
        budget = self._budgets[_key(pod)] = holding[0].budget.over(moving_pod(pod, ()))
        if budget.allowed > 0:  # it has changed since the refusal, or was not its cause
            return f"{error.message} (PDB {budget} allows an eviction now; trying again)"
        not_ready = await self._not_ready(namespace, holding[0], self._awaited[_key(pod)])
        allowed = f"allows {budget.allowed} evictions now, {budget.lack}"
        return f"PDB {budget} ({budget.rule}) {allowed}{f'; not Ready: {some_of(not_ready)}' if not_ready else ''}"

    async def _not_ready(self, namespace: str, matcher: PdbMatcher, awaited: list[AwaitedPod]) -> list[str]:
        """The PDB's pods that are not Ready, and why. They are also added to `awaited`."""

        def describe(pod: Json) -> tuple[str, AwaitedPod] | None:
            mine = matcher.selects(pod["metadata"].get("labels") or {})
            return (
                (f"{namespaced_name(pod)} ({_state(pod)})", AwaitedPod.of(pod)) if mine and not is_ready(pod) else None
            )

        path = f"/api/v1/namespaces/{namespace}/pods"
        listed = self.context.cluster.list_mapped(path, describe, labels=matcher.labels)
        described = await unless_forbidden(listed, f"list pods in {namespace}")
        not_ready = [] if isinstance(described, Unknown) else sorted(described)
        awaited += (pod for _, pod in not_ready)
        return [text for text, _ in not_ready]


def _key(pod: Json) -> str:
    metadata = pod["metadata"]
    return f"{metadata['namespace']} {sorted((metadata.get('labels') or {}).items())}"


def _state(pod: Json) -> str:
    """Why it is not Ready, in one word, and where."""
    where = f" on {pod['spec']['nodeName']}" if pod["spec"].get("nodeName") else ""
    return f"{reason_of(pod).partition(':')[0]}{where}"
