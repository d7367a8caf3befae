"""Describes the losses of local data, and advises how to keep the data or, failing that, to accept its loss."""

import json
import shlex
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from kubectl_upgrade.model.cluster.local_volumes import SAFE_VOLUMES, LocalVolume
from kubectl_upgrade.model.cluster.placement import PersistentVolume
from kubectl_upgrade.text.formatting import natural_sort_key, some_of
from kubectl_upgrade.workloads.evictions.local_data import HOSTNAME_LABEL, LocalData, Loss

_MOST_PODS_IN_A_COMMAND = 3


class Advice(NamedTuple):
    """What one workload would lose in one way."""

    problem: str
    fix: str


def grouped(losses: Iterable[Loss]) -> list[list[Loss]]:
    """The losses that have one remedy: those of a workload's own volumes, and those of each PersistentVolume."""
    groups: dict[tuple[str, str, str], list[Loss]] = {}
    for loss in losses:
        persistent = loss.volume.name if isinstance(loss.volume, PersistentVolume) else ""
        groups.setdefault((loss.owner, loss.how, persistent), []).append(loss)
    return [groups[key] for key in sorted(groups)]


def problem_of(group: Sequence[Loss]) -> str:
    """What happens to the volumes of one group."""
    first, volumes = group[0], some_of(sorted({str(loss.volume) for loss in group}))
    nodes = some_of(sorted({loss.node for loss in group}, key=natural_sort_key))
    if first.how == "deleted":
        return f"{first.owner} would lose its {volumes}, which is deleted when its pod leaves {nodes}"
    if first.how == "left-behind":
        return f"{first.owner} can start on another node, without the data of its {volumes} on {nodes}"
    if not first.node:
        return f"{first.owner} may lose its {volumes}, which has no node affinity and may be on a Machine to be deleted"
    return f"{first.owner} would lose its {volumes}, because a rollout deletes the Machine of {nodes}"


def advice_for(losses: Iterable[Loss], data: LocalData, *, in_run: bool = False) -> Iterator[Advice]:
    """Yield the problem and the fix for each group of losses.

    `data` must have all pods of these workloads. `in_run` means that a run has started, so a new plan needs an abort.
    """
    for group in grouped(losses):
        accept = _how_to_accept(group, "abort and plan" if in_run else "plan")
        yield Advice(problem_of(group), f"to keep the data, {_how_to_keep(group, data)}. {accept}")


def _how_to_keep(group: Sequence[Loss], data: LocalData) -> str:
    first = group[0]
    if first.how == "deleted":
        return "copy it out of the pod first, then replace the volume with a PersistentVolumeClaim, and copy it back"
    if not first.node:
        return "give the volume a node affinity for the node that has it, and move it if a Machine owns that node"
    if first.how == "machine-deleted":
        return "move it to a volume that outlives the Machine, or leave its MachineDeployment out by pausing it"
    hostname = next(node.labels.get(HOSTNAME_LABEL, node.name) for node in data.nodes if node.name == first.node)
    if isinstance(first.volume, PersistentVolume):
        if all(pod.node == first.node for pod in data.pods if first.volume.claim in pod.claims):
            return _pin_volume(first.volume, first.node, hostname)
    elif all(pod.node == first.node for pod in data.pods if pod.workload == first.owner):
        return _pin_workload(first, hostname)
    return "give each replica a PersistentVolume with a node affinity for the node that has its data"


def _pin_volume(volume: PersistentVolume, node: str, hostname: str) -> str:
    term = {"matchExpressions": [{"key": HOSTNAME_LABEL, "operator": "In", "values": [hostname]}]}
    command = f"kubectl patch pv {volume.name} -p {_patch(nodeAffinity={'required': {'nodeSelectorTerms': [term]}})}"
    cost = f"That restarts nothing, and its pod is down while {node} is drained"
    return f"give the volume a node affinity: `{command}`. {cost}"


def _pin_workload(loss: Loss, hostname: str) -> str:
    kind, (namespace, _, name) = loss.owner.partition(" ")[0], loss.name.partition("/")
    has_empty_dirs = loss.pod is not None and any(volume.kind != "hostPath" for volume in loss.pod.local_volumes)
    cost = f"That restarts its pods now{', which deletes their emptyDirs' if has_empty_dirs else ''}"
    cost += f", and it is down while {loss.node} is drained"
    if kind not in {"Deployment", "StatefulSet"}:
        return f"pin its pods with the nodeSelector {HOSTNAME_LABEL}={hostname}. {cost}"
    spec: dict[str, object] = {"template": {"spec": {"nodeSelector": {HOSTNAME_LABEL: hostname}}}}
    if kind == "Deployment":
        spec["strategy"] = {"type": "Recreate", "rollingUpdate": None}
        cost += ". The strategy Recreate keeps the old and the new pod from writing at the same time"
    return f"pin it to {loss.node}: `kubectl -n {namespace} patch {kind.lower()} {name} -p {_patch(**spec)}`. {cost}"


def _patch(**spec: object) -> str:
    """A shell-quoted argument for `kubectl patch -p` that sets these fields of `spec`."""
    return shlex.quote(json.dumps({"spec": spec}, separators=(",", ":")))


def _how_to_accept(group: Sequence[Loss], plan: str) -> str:
    first = group[0]
    accept = f"To accept the loss, {plan} with `--may-lose {first.name}`"
    if not (isinstance(first.volume, LocalVolume) and first.pod):
        return accept
    annotation = f"{SAFE_VOLUMES}={','.join(sorted({loss.volume.name for loss in group}))}"
    pods = sorted({loss.pod.name for loss in group if loss.pod})
    if len(pods) > _MOST_PODS_IN_A_COMMAND:
        return f"{accept}, or annotate its pods with {annotation}"
    return f"{accept}, or run `kubectl -n {first.pod.namespace} annotate pod {' '.join(pods)} {annotation}`"
