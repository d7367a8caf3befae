"""Chooses the label selectors with which the pods of some workloads are listed, instead of their whole namespace."""

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from kubectl_upgrade.workloads.health import Health, Owner, Workload

# a namespace with so few pods is not worth the request for its owners
_FEW_PODS = 30
# The API server has no index of labels, so it scans the namespace for each selector.
_MOST_SELECTORS = 2
# proxies commonly reject a request line above 8 kB, and URL encoding adds to this
_LONGEST_SELECTOR = 3000


@dataclass(slots=True)
class PodSelectors:
    """What earlier lists have shown about the size of namespaces, and the `spec.selector` of their workloads."""

    _pods: dict[str, int] = field(default_factory=dict)
    _labels: dict[Workload, Mapping[str, str]] = field(default_factory=dict)

    def note_namespaces(self, health: Health) -> None:
        """Remember how many pods each namespace has. `health` must have all pods of its namespaces."""
        pods: Counter[str] = Counter()
        for workload, instances in health.instances.items():
            pods[workload.namespace] += len(instances)
        self._pods.update(pods)

    def note_owners(self, owners: Mapping[Workload, Owner]) -> None:
        self._labels.update({workload: dict(owner.match_labels) for workload, owner in owners.items()})

    def unknown(self, workloads: Collection[Workload]) -> list[Workload]:
        """The workloads in large namespaces whose selectors are not known yet. Their owners are worth reading."""
        return [
            workload for workload in workloads if workload not in self._labels and self._is_large(workload.namespace)
        ]

    def covering(self, namespace: str, workloads: Collection[Workload]) -> dict[str, list[Workload]]:
        """Map selectors such as `app in (db,web)` to the workloads all of whose pods they match.

        The result is empty if the whole namespace has to be listed.
        """
        by_keys: defaultdict[tuple[str, ...], list[Workload]] = defaultdict(list)
        labels = {workload: self._labels.get(workload, {}) for workload in workloads}
        common = set.intersection(*map(set, labels.values()))
        for workload in workloads:
            by_keys[tuple(sorted(common or labels[workload]))].append(workload)
        if not self._is_large(namespace) or () in by_keys or len(by_keys) > _MOST_SELECTORS:
            return {}
        selectors = {
            ",".join(f"{key} in ({','.join(sorted({labels[member][key] for member in group}))})" for key in keys): group
            for keys, group in by_keys.items()
        }
        return selectors if max(map(len, selectors)) <= _LONGEST_SELECTOR else {}

    def _is_large(self, namespace: str) -> bool:
        return self._pods.get(namespace, 0) > _FEW_PODS
