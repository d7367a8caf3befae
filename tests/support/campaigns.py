"""A scheduler that applies a campaign to a simulated cluster again and again."""

from collections import Counter
from dataclasses import dataclass, field, replace
from itertools import count

from kubectl_upgrade.engine.apply import execute
from kubectl_upgrade.engine.campaigns.campaign import ClusterState, read_campaign_state
from kubectl_upgrade.engine.campaigns.outage import require_no_outage
from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.engine.run_state.campaign_state import Campaign
from kubectl_upgrade.engine.run_state.run import ApplyOptions, Limits, Stop
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import ClientKilled, Fault
from kubectl_upgrade.simulation.state import Folder
from kubectl_upgrade.simulation.world import simulated_world
from tests.resilience.world import cluster
from tests.support.operator import Operator

KILLED = 137
OLD = Version.parse("v1.34.4")


@dataclass
class Scheduler:
    """Starts `apply --campaign` with an empty state directory each time."""

    model: ModelCluster
    plan: Plan
    error: UpgradeError | None = None
    limits: Limits = field(default_factory=Limits)
    machines: count = field(default_factory=lambda: count(100))

    async def apply(self, *approve: str, name: str = "jan", take_over: str = "", pod_uid: str = "") -> int:
        """Returns the exit code."""
        number = next(self.machines)
        world = replace(simulated_world(self.model, Folder(number, f"pod-{number}")), pod_uid=pod_uid)
        campaign = Campaign.of(name or None, approve)
        options = ApplyOptions(
            who=f"job@pod-{number}", watch=lambda _: None, stop=Stop(), limits=self.limits, campaign=campaign
        )
        try:
            history = await execute(world, await preflight(world, self.plan, take_over, campaign), options)
            await require_no_outage(world, history, campaign)
        except ClientKilled:
            return KILLED
        except UpgradeError as error:
            self.error = error
            return error.exit_code
        return 0

    async def read_state(self, name: str = "jan") -> ClusterState:
        return await read_campaign_state(simulated_world(self.model), self.plan, name)

    async def approval(self) -> str:
        """The value that `status` prints for --approve."""
        return (await self.read_state()).approval

    def started(self, action: str) -> Counter[str]:
        return Counter(record.node for record in self.model.trace if record.action == action)

    def repeated(self) -> list[tuple[str, str]]:
        return [key for key, times in Counter((r.node, r.action) for r in self.model.trace).items() if times > 1]


async def scheduler(options: Options | None = None, control_planes: int = 1, workers: int = 2) -> Scheduler:
    model = cluster(control_planes, workers)
    stays = options is not None and options.same_version
    return Scheduler(model, await Operator(model).plan(str(OLD) if stays else "v1.35.4", options))


def fails(node: str, action: str = "replace-kubelet", times: int = 1) -> Fault:
    return Fault(kind="action-fails", node=node, action=action, moment="", times=times, text="disk full")
