"""What has to be true of a simulated cluster after each decision of its operators."""

from collections.abc import Iterator, Mapping
from typing import Any

from kubectl_upgrade.model.versions import Version, image_version
from kubectl_upgrade.simulation.node import Node
from tests.resilience.decisions import Situation
from tests.resilience.edits import EDITS
from tests.resilience.skew import too_far_apart
from tests.resilience.world import difference
from tests.support.operator import leftovers


async def broken_rule(now: Situation, state: Mapping[str, Any]) -> str:
    """The first rule that the cluster breaks, and how; an empty string if it keeps them all. `state`: see Moment."""
    broken = next(_broken(now), "")
    if broken or not state:
        return broken
    left = await leftovers(now.model)
    if left:
        return f"a run has left something: {', '.join(left)}"
    if now.version is None:
        return ""
    changed = difference(state, now.states.setdefault(now.version, state))
    return f"the cluster is not as it was at {now.version} before: {changed}" if changed else ""


def _broken(now: Situation) -> Iterator[str]:
    yield from now.skews
    yield from too_far_apart(now.model)
    yield from (f"lost without a word: {edit}" for edit in now.edits if not EDITS[edit].is_there(now.model))
    yield from now.model.stopped_together
    if now.version is not None:
        yield from _other_versions(now, now.version)


def _other_versions(now: Situation, wanted: Version) -> Iterator[str]:
    for node in now.model.nodes.values():
        found = {name: version for name, version in _versions(node) if version != wanted}
        if found:
            told = ", ".join(f"{name} {version}" for name, version in found.items())
            yield f"an upgrade is done, but not everywhere: {node.name} has {told}, not {wanted}"
    emulating = [node.name for node in now.model.control_planes if node.static_pods["kube-apiserver"].emulated]
    if emulating:
        yield f"an upgrade is done, and control planes still emulate an earlier minor: {emulating}"


def _versions(node: Node) -> Iterator[tuple[str, Version | None]]:
    yield "the running kubelet", node.kubelet.version
    yield from node.packages.items()
    yield from ((name, image_version(pod.image)) for name, pod in node.static_pods.items() if name != "etcd")
