"""Verifies that a plan's uploads are possible, and reach every node. A run that has begun only gets warnings."""

from kubectl_upgrade.engine.handlers.uploads import downloads_of
from kubectl_upgrade.model.errors import PlanError, UpgradeError
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.host.download_index import VerifiedDownloads
from kubectl_upgrade.planfile.drift.detect import Drifts
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planner.default_plan import leaves_control_planes
from kubectl_upgrade.steps.software.uploads import UploadFiles
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import World


async def verify_downloads(world: World, plan: Plan, *, is_resumed: bool) -> tuple[VerifiedDownloads | None, list[str]]:
    """Verify the files that the plan uploads. Returns them, or None, and a list of warnings.

    A failure is only a warning for a resumed run: its nodes may have all their files, and one of them may be drained.
    """
    if world.downloads and not (plan.downloads or plan.is_maintenance):
        return None, ["warning: this plan uploads nothing, because it was created without --downloads-dir"]
    downloads = None
    try:
        for upload in plan.steps_of(UploadFiles):
            downloads = await downloads_of(world, upload).verify(upload.digest)
    except UpgradeError as error:
        if not is_resumed:
            raise
        return None, [f"warning: the run will stop if it has to upload more: {error.message}"]
    return downloads, []


def check_workers_without_uploads(plan: Plan, facts: Facts, drifts: Drifts, *, is_resumed: bool) -> list[str]:
    """Raise PlanError if workers have joined or changed since `plan`, so that no images are uploaded to them.

    kubeadm replaces kube-proxy on those workers too. For a resumed run, this returns a warning instead.
    """
    unplanned = {*drifts.new, *(worker.name for worker in drifts.skipped)} - set(plan.excluded_workers)
    names = [node.name for node in facts.workers if node.name in unplanned]
    if not (plan.downloads and names) or leaves_control_planes(plan):
        return []
    problem = f"these workers have joined or changed, and get no images of kube-proxy and CoreDNS: {some_of(names)}"
    if is_resumed:
        return [f"warning: {problem}"]
    raise PlanError(f"the plan is stale, because {problem}", fix="create a new plan")
