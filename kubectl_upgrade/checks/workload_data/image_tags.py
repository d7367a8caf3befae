"""Checks whether a pod that keeps data would start with another image after its eviction."""

import re
from collections.abc import Iterator, Mapping

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level
from kubectl_upgrade.decisions.pod_destinations import Destinations
from kubectl_upgrade.model.cluster.nodes import MovingPod, TaggedImage
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.text.formatting import natural_sort_key, some_of

# a full version, a commit or a date, which publishers do not usually move to other software
_FIXED_TAG = re.compile(r":[^/:]*(\d+\.\d+\.\d+|[0-9a-f]{7}|\d{4}-\d\d-\d\d)[^/:]*$")


@Check(levels=(Level.WARN,), reads=("nodes", "pods", "volumes", "tag_digests"), all_nodes=True, only_if=("planning",))
def image_tags(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """A pod with a persistent volume comes back from its eviction with the image that it runs now.

    A tag can move. The replacement then runs whatever its node has under that tag, or pulls the newest image, and a
    database may convert its files or start empty (https://github.com/goharbor/harbor-helm/issues/1526). A tag with a
    full version, a commit or a date counts only if a node already has another image under it. A Node lists only its 50
    largest images.
    """
    if isinstance(facts.pods, Unknown):
        return
    drained, destinations = (
        {node.name for node in context.drained(facts.nodes)},
        Destinations(facts.nodes, facts.volumes),
    )
    digests = {} if isinstance(facts.tag_digests, Unknown) else facts.tag_digests
    findings: dict[tuple[str, str], Finding] = {}
    judged: set[tuple[str, TaggedImage, frozenset[str]]] = set()
    for pod in (pod for pod in facts.pods if pod.images and pod.managed and not pod.finishes and pod.node in drained):
        homes = destinations.all_of(pod)
        for image in (image for image in pod.images if (pod.workload, image, homes) not in judged):
            judged.add((pod.workload, image, homes))
            on_nodes = digests.get(image.tag, {})
            if why := _why_another(pod, image, on_nodes, homes, is_deleted=pod.node in context.replaced):
                findings[pod.workload, image.tag] = Finding(
                    Level.WARN,
                    f"{pod.workload} can come back with another image under the tag {image.tag}: {why}",
                    fix=f"to keep the image, set its container {image.container} to {image.tag}@{image.digest}, "
                    "which restarts its pods",
                )
    yield from (findings[key] for key in sorted(findings))


def _why_another(
    pod: MovingPod,
    image: TaggedImage,
    on_nodes: Mapping[str, frozenset[str]],
    homes: frozenset[str],
    *,
    is_deleted: bool,
) -> str:
    """Why the pod's replacement may run another image; empty if it will not.

    `on_nodes` maps each node to the digests that it has under this tag, `homes` are the nodes on which the replacement
    may run, and `is_deleted` says that the pod's node is replaced.
    """
    others = [node for node, digests in on_nodes.items() if node in homes and digests and image.digest not in digests]
    if others and not image.always_pulled:
        return f"the image with that tag differs on {some_of(sorted(others, key=natural_sort_key))}"
    if _FIXED_TAG.search(image.tag) and not others:
        return ""
    if image.always_pulled:
        return "its imagePullPolicy is Always"
    is_pulled = is_deleted or any(node != pod.node and node not in on_nodes for node in homes)
    return "a node that lacks the image pulls it again" if is_pulled else ""
