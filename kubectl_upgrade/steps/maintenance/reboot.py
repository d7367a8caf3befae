"""The base class of steps that reboot their node."""

from collections.abc import Collection
from dataclasses import dataclass
from typing import Literal

from kubectl_upgrade.model.errors import StepError
from kubectl_upgrade.model.plan.inventory import ClusterConfiguration
from kubectl_upgrade.model.plan.types import Seconds
from kubectl_upgrade.model.run.tagged_lines import Tag, lines_with_tag
from kubectl_upgrade.steps.api_objects import read_node
from kubectl_upgrade.steps.base import Action, Restarted, Step, StepContext
from kubectl_upgrade.steps.targets import NodeTarget
from kubectl_upgrade.text.formatting import several

When = Literal["needed", "always"]
# a storage driver takes some seconds to detach a volume
_DETACHED_SECONDS = 120


@dataclass(frozen=True, slots=True, kw_only=True)
class RebootStep(Step):
    """A step that may reboot its node. Checks, invariants, the engine and reports recognize a reboot by this class."""

    when: When
    """`always`, or `needed`: only if there is a new kernel or containerd, or a core library or service was updated"""
    timeout_seconds: Seconds = 900
    """how long to wait for the node to become reachable again"""

    @classmethod
    def check_restarts(cls, restarts: Collection[Restarted]) -> None:
        if "machine" not in restarts:
            raise TypeError(f"{cls.__name__} is a RebootStep, so its `restarts` must contain 'machine'")

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.ACTION, (self.when,), self.timeout_seconds)

    async def run(self, context: StepContext) -> None:
        await _wait_for_volumes(context)
        for line in lines_with_tag((await context.act()).splitlines(), Tag.KERNEL, Tag.DOWNTIME):
            context.record(line)


async def _wait_for_volumes(context: StepContext) -> None:
    async def missing() -> str | None:
        attached = (await read_node(context)).get("status", {}).get("volumesAttached") or []
        return f"{several(len(attached), 'volume')} still attached" if attached else None

    try:
        await context.until(f"the volumes of {context.node.name} to detach", _DETACHED_SECONDS, missing)
    except StepError as error:
        context.notify(f"continuing although volumes are still attached: {error.message}")
