"""The step that forecasts drains. engine/handlers/forecast.py runs it, because it needs the whole plan."""

from kubectl_upgrade.model.plan.inventory import ClusterConfiguration, ControlPlane
from kubectl_upgrade.model.plan.types import Seconds
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.steps.base import Action, Step, step
from kubectl_upgrade.steps.effects import Effects, Site
from kubectl_upgrade.steps.effects.images import TRIAL_EFFECTS
from kubectl_upgrade.steps.targets import NodeTarget

# enough to copy a database of 8 GiB, and for an API server to read it
_START_SECONDS = 7200


@step(
    "forecast the drains on a copy of the data",
    work="prepare",
    seconds=20,
    requires=None,
    undo="not needed: it works on a copy, which is deleted when it ends",
    non_disruptive=True,
)
class ForecastDrains(Step):
    """Evaluate this hop's drains on a new copy of the cluster, with the new kube-scheduler and the cluster's own
    scheduler configuration, and report what they do to each workload. The copy is isolated as in try-control-plane. A
    deadlock or a permanent outage stops the run, unless the check disruption-budgets is waived. Workers skip this step.
    """

    version: Version
    limit_seconds: Seconds = 90
    """how long the forecast may take once the copy runs; if that is too short for all drains, it takes a sample"""

    def effects(self, site: Site) -> Effects:
        return TRIAL_EFFECTS if site.is_control_plane else ()

    def action(self, target: NodeTarget, configuration: ClusterConfiguration) -> Action | None:
        if not isinstance(target, ControlPlane):
            return None
        return Action(self.NAME, (str(self.version),), _START_SECONDS + self.limit_seconds)
