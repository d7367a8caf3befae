"""Steps that run the operator's own scripts around a drain or a hop, on the machine that runs `apply`."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import ClassVar, Literal

from kubectl_upgrade.model.plan.types import Seconds, Sha256
from kubectl_upgrade.steps.base import Step, step
from kubectl_upgrade.steps.draining.drain import DrainNode, UncordonNode
from kubectl_upgrade.steps.effects import Effects, Site, other
from kubectl_upgrade.steps.run_label import UnmarkNode


@dataclass(frozen=True, slots=True, kw_only=True)
class Hook(Step):
    """A script in the operator's hooks directory, named like the step. A plan contains only the file's hash."""

    file: Sha256
    """hash of the file; `apply` refuses a file with a different hash"""
    timeout_seconds: Seconds = 600
    """after this time the script is stopped, and the step fails"""

    def effects(self, site: Site) -> Effects:
        yield other(f"runs your script {self.NAME} on the machine that runs apply")


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeHook(Hook):
    """A hook that runs for each drained node."""

    PLACE: ClassVar[tuple[Literal["before", "after"], type[Step]]]
    """it runs directly before or after this step"""


def _hook[H: Hook](title: str, *, on: str = "node", before_actions: bool = False) -> Callable[[type[H]], type[H]]:
    """Register a hook. Whatever its script does, the step itself restarts and changes nothing."""
    return step(
        title,
        work="rest",
        seconds=1,
        restarts=(),
        software="none",
        requires=None,
        changes=(),
        on=on,
        before_actions=before_actions,
        undo="only by your own scripts",
    )


@_hook("run your hook before-drain", before_actions=True)
class BeforeDrain(NodeHook):
    """Run your script `before-drain` while the node is still in service, for example to remove it from a load balancer.
    If it fails, the node is not drained.
    """

    PLACE = ("before", DrainNode)


@_hook("run your hook after-drain", before_actions=True)
class AfterDrain(NodeHook):
    """Run your script `after-drain` when the node is cordoned and its pods have moved. Nothing else has changed."""

    PLACE = ("after", DrainNode)


@_hook("run your hook before-uncordon")
class BeforeUncordon(NodeHook):
    """Run your script `before-uncordon` when the new kubelet is Ready. If it fails, the node stays cordoned."""

    PLACE = ("before", UncordonNode)


@_hook("run your hook after-uncordon")
class AfterUncordon(NodeHook):
    """Run your script `after-uncordon` when the node is upgraded and schedulable again. The next node waits for it, so
    use it to wait until storage replicas are rebuilt.
    """

    PLACE = ("before", UnmarkNode)  # last, so that nothing is left half done when it fails

    timeout_seconds: Seconds = 3600


@_hook("run your hook before-hop", on="cluster")
class BeforeHop(Hook):
    """Run your script `before-hop` after the backup and the trial, before the hop changes any node. Use it to upgrade
    an add-on to a release that supports both minors. If it fails, the hop does not start.
    """


@_hook("run your hook after-hop", on="cluster")
class AfterHop(Hook):
    """Run your script `after-hop` when all nodes of the hop are upgraded. If it fails, the next hop does not start."""


MOMENTS: tuple[type[Hook], ...] = (BeforeDrain, AfterDrain, BeforeUncordon, AfterUncordon, BeforeHop, AfterHop)
