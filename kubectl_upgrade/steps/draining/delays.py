"""Predicts what will delay a drain: PodDisruptionBudgets, and pods with long grace periods."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from kubectl_upgrade.facts.pods.read import PdbMatcher, by_namespace, moving_pod
from kubectl_upgrade.facts.raw_objects import namespaced_name
from kubectl_upgrade.model.cluster.nodes import MovingPod
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.text.formatting import several, some_of
from kubectl_upgrade.world import Json


def expected_delays(pods: Sequence[Json], matchers: Maybe[Sequence[PdbMatcher]], limit_seconds: int) -> list[str]:
    """Predict what will delay the drain of these pods: one line for each PodDisruptionBudget and each slow pod."""
    slow = [pod for pod in pods if pod["spec"].get("terminationGracePeriodSeconds", 0) > limit_seconds]
    lines = [
        f"{namespaced_name(pod)} may take "
        f"{pod['spec']['terminationGracePeriodSeconds']} s to terminate; the drain times out after {limit_seconds} s"
        for pod in slow
    ]
    if isinstance(matchers, Unknown):
        return [*lines, f"PodDisruptionBudgets could not be read: {matchers.reason}"]
    return [*lines, *_budgets(pods_by_budget(pods, matchers))]


def pods_by_budget(pods: Sequence[Json], matchers: Sequence[PdbMatcher]) -> dict[PdbMatcher, list[MovingPod]]:
    """Map each PodDisruptionBudget to the pods that it selects."""
    selected: dict[PdbMatcher, list[MovingPod]] = {}
    grouped = by_namespace(matchers)
    for pod in pods:
        near = grouped.get(pod["metadata"]["namespace"], [])
        moving = moving_pod(pod, near)
        for matcher in near:
            if matcher.budget.name in moving.budgets:
                selected.setdefault(replace(matcher, budget=matcher.budget.over(moving)), []).append(moving)
    return selected


def _budgets(selected: Mapping[PdbMatcher, Sequence[MovingPod]]) -> Iterator[str]:
    for matcher, pods in selected.items():
        budget = matcher.budget
        twice = [pod for pod in pods if len(pod.budgets) > 1]
        if twice:
            names = " and ".join(twice[0].budgets)
            alike = [str(pod) for pod in twice if pod.budgets == twice[0].budgets]
            yield f"PDBs {names} both select {some_of(alike)}: the Eviction API never evicts such a pod"
            continue
        held = [str(pod) for pod in pods if budget.holds(pod)]
        if held:
            never = "never allows an eviction" if budget.never else "allows no eviction now"
            yield f"PDB {budget} ({budget.rule}) {never}, {budget.lack}: {some_of(held)}"
        elif len(pods) > budget.allowed > 0:
            allowed = several(budget.allowed, "eviction")
            yield f"PDB {budget} ({budget.rule}) allows {allowed} at a time, but covers {len(pods)} pods on this node"
