"""The test pod on a simulated worker. `Node.pod_network_faults` says what does not work there.

The actions' argument `outcome` says what became of the pod that the client tried to create: `pod`, `skipped` or
`unschedulable`. It is optional, because the recordings in tests/data/traces lack it.
"""

from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.node import Node
from kubectl_upgrade.simulation.scripts.running_action import REFUSED, Action, ActionFailedError

# part of the test → what it is called, and what its failure is called
_PARTS = {
    "pod": ("starting a pod", "does not start"),
    "service": ("reaching a Service", "cannot reach the Service kubernetes"),
    "dns": ("resolving a name", "cannot resolve a name"),
}
_TRIED = Tag.TRIED.line("a test pod got an IP address")


def fact(_: ModelCluster, node: Node) -> list[str]:
    """The output of the fact pod-test."""
    lines = ["image registry.k8s.io/pause:3.10"]
    if node.pod_baseline is not None:
        lines += [*(f"{part} {node.pod_baseline.get(part, 'ok')}" for part in _PARTS), *node.pod_placement]
    return lines


async def take_pod_baseline(action: Action, outcome: str = "", *details: str) -> None:
    """Record what does not work before the run."""
    node = action.node
    async with action.phase("try"):
        if outcome == "skipped":
            node.pod_baseline = {"pod": " ".join(details)}
        else:
            await action.takes(3, 5)
            node.pod_baseline = _faults(action, *details[:1])
        node.pod_placement = (f"namespace {details[1]}", f"taints {' '.join(details[2:])}") if outcome == "pod" else ()
        if _parts_to_try(action, node.pod_baseline):
            action.log(_TRIED)


async def try_pod(action: Action, seconds: str, outcome: str = "", *details: str) -> None:
    """Wait until the parts work that worked in the baseline."""
    node = action.node
    async with action.phase("try"):
        if node.pod_baseline is None:
            action.log(Tag.NOT_TRIED.line("starting a pod: this node has no baseline"))
            return
        if outcome == "skipped" and "pod" not in node.pod_baseline:
            action.log(Tag.NOT_TRIED.line(f"starting a pod: {' '.join(details)}"))
            return
        parts = _parts_to_try(action, node.pod_baseline)
        if not parts:
            return
        if outcome == "unschedulable":
            raise _regression("is not scheduled", "kube-scheduler does not place it here")
        end = action.cluster.now + int(seconds)
        await action.takes(1.5, 3)
        while broken := [(part, why) for part, why in _faults(action, *details).items() if part in parts]:
            if action.cluster.now >= end:
                part, why = broken[0]
                raise _regression(_PARTS[part][1], why)
            await action.takes(1)
        action.log(_TRIED)


def _faults(action: Action, uid: str = "") -> dict[str, str]:
    """What the pod with this UID cannot do at the moment."""
    is_gone = uid and all(pod["metadata"]["uid"] != uid for pod in action.cluster.store.pods_on(action.node.name))
    if is_gone or not action.node.kubelet.active:
        return {"pod": "the kubelet did not start it and logged no error"}
    return dict(action.node.pod_network_faults)


def _regression(what: str, why: str) -> ActionFailedError:
    return ActionFailedError(
        REFUSED, Tag.FAILED.line(f"a test pod {what}, which worked on this node before the run: {why}")
    )


def _parts_to_try(action: Action, baseline: dict[str, str]) -> list[str]:
    """The parts that passed in the baseline. Says which ones did not."""
    for part, why in baseline.items():
        action.log(Tag.NOT_TRIED.line(f"{_PARTS[part][0]}, which did not work in the baseline: {why}"))
    return [] if "pod" in baseline else [part for part in _PARTS if part not in baseline]
