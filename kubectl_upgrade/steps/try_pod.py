"""Steps that run a test pod on a node before it returns to service."""

from kubectl_upgrade.model.plan.inventory import ClusterConfiguration
from kubectl_upgrade.model.plan.types import Seconds
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.steps.base import Action, Step, StepContext, step
from kubectl_upgrade.steps.effects import Effects, Site, api, only
from kubectl_upgrade.steps.targets import NodeTarget, Worker

_UNDO = "not needed: the step deletes its pod, and the end of the run deletes the pod of an interrupted step"
# how long the action may take beyond its waits for the pod
_SPARE_SECONDS = 300
TEST_POD = api("{create,delete}", "pods", "*/upgrade-cp-try-pod-*")


@step(
    "test pod networking before any change",
    work="prepare",
    seconds=4,
    requires=None,
    undo=_UNDO,
    non_disruptive=True,
)
class TakePodBaseline(Step):
    """Before anything changes, run the test pod of try-pod on each worker, and record on the node which parts of the
    test pass. A part that already fails, for example because of a NetworkPolicy, is reported now and skipped later.

    If the plan drains, and no node that would receive evicted pods starts the pod or has a pod network, the run stops
    before its first change. Control planes among those nodes run the pod if it has worked on no worker. In a rollback,
    or with `--waive 'take-pod-baseline=REASON@until=YYYY-MM-DD'`, the run only warns.
    """

    control_planes: bool = False
    """also record a baseline on control planes, which try-pod needs in order to test them"""

    def effects(self, site: Site) -> Effects:
        if self.control_planes or not site.is_control_plane:
            yield TEST_POD
        else:
            yield from only("if no worker starts the test pod", TEST_POD)

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action | None:
        if not (self.control_planes or isinstance(target, Worker)):
            return None
        return Action(self.NAME, (), _SPARE_SECONDS)


@step(
    "test the node with a pod",
    work="rest",
    seconds=2,
    requires=None,
    undo=_UNDO,
    non_disruptive=True,
    optional=True,
)
class TryPod(Step):
    """Create a `pause` pod that can only run on this node, and require everything that worked in take-pod-baseline:
    kube-scheduler places the pod, and it gets an IP address, reaches the `kubernetes` Service and resolves that
    Service's name. The pod tolerates the cordon and the taints that the node had before its upgrade, but no new ones.
    No image is pulled. A kube-proxy that was healthy then must be healthy again. If the first pod fails, a second one
    decides. Until a worker of the pool has passed, a failure stops the run regardless of `maxFailures`.

    The plan is rejected if a later step of the hop changes a tested worker's software. `plan` also adds the step for
    control plane nodes if they run applications, and with `--no-drain`.
    """

    timeout_seconds: Seconds = 180
    """how long to wait for kube-scheduler, and then again for the pod and its network"""

    def effects(self, site: Site) -> Effects:
        yield TEST_POD

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action:
        return Action(self.NAME, (str(self.timeout_seconds),), self.timeout_seconds + _SPARE_SECONDS)

    async def run(self, context: StepContext) -> None:
        for part in Tag.NOT_TRIED.texts((await context.act()).splitlines()):
            context.notify(f"{self.NAME} skipped {part}")
            context.record(Tag.NOT_TRIED.line(part))
