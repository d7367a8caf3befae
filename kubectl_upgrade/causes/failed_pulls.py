"""Explains a failed image pull, and finds the nodes that have the image.

A drain may have evicted the registry that serves it.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from kubectl_upgrade.text.formatting import natural_sort_key, some_of, visible
from kubectl_upgrade.world import Json

_REASONS = {"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "RegistryUnavailable"}


class FailedPull(NamedTuple):
    """A container that waits for its image."""

    image: str
    node: str
    always_pulled: bool

    def note(self, holders: Collection[str], drained: Sequence[str]) -> str:
        """Say where the image can be found, and how to get it onto the node.

        `holders` are the nodes that are known to have it. `drained` are those that the run has drained, the latest
        first.
        """
        others = sorted(set(holders) - {self.node}, key=natural_sort_key)
        fix = "make its registry available"
        if self.node in holders:
            where = "it has the image already"
        elif others:
            where = f"the image is on {some_of(others)}"
            fix += (
                f", or copy the image from {others[0]} to {self.node} (with containerd, use `ctr -n k8s.io images "
                "export` and `ctr -n k8s.io images import`)"
            )
        else:
            where = "no Node lists the image"
            if candidates := [node for node in drained if node != self.node]:
                where += ", but a Node lists only its largest ones; look on the nodes that were drained last: "
                where += some_of(candidates)
                fix += f", or copy the image to {self.node}"
        if self.always_pulled:
            fix += ". To use an image that is on the node, change imagePullPolicy from Always to IfNotPresent"
        return f"{visible(f'{self.node} cannot pull {self.image}; {where}')}\n  to fix it: {visible(fix)}"


def failed_pull_of(pod: Json) -> FailedPull | None:
    """The pod's first container whose image could not be pulled."""
    spec, status = pod["spec"], pod.get("status") or {}
    states = (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ()))
    waiting = {state.get("name") for state in states if _waiting_reason(state) in _REASONS}
    for container in (*spec.get("initContainers", ()), *spec.get("containers", ())):
        if container["name"] in waiting:
            return FailedPull(container["image"], spec["nodeName"], container.get("imagePullPolicy") == "Always")
    return None


def _waiting_reason(status: Json) -> str:
    return str((status.get("state") or {}).get("waiting", {}).get("reason"))
