"""Reads and patches the target's MachineDeployment or Cluster, after verifying its uid."""

from collections.abc import Callable

from kubectl_upgrade.facts.admission.dry_runs import outcome_of
from kubectl_upgrade.facts.forbidden import unless_missing
from kubectl_upgrade.facts.machines.objects import is_paused, rolled_out_by, rollout_patch, spec_version
from kubectl_upgrade.facts.raw_objects import annotations_of
from kubectl_upgrade.model.errors import ApiError, NotFoundError, StepError
from kubectl_upgrade.model.names import ROLLOUT_LABEL
from kubectl_upgrade.model.plan.planned_machines import ClusterTopology, MachineDeployment
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.older_formats.marks import ROLLOUT_ANNOTATION
from kubectl_upgrade.steps.api_objects import change_object
from kubectl_upgrade.steps.base import StepContext
from kubectl_upgrade.steps.targets import Managed
from kubectl_upgrade.world import Json


def entry_of(context: StepContext) -> MachineDeployment | ClusterTopology:
    """The target's entry in the plan."""
    if not isinstance(context.target, Managed):
        raise TypeError(f"{context.target.name} is neither a MachineDeployment nor a Cluster")
    return context.target.entry


def path(entry: MachineDeployment | ClusterTopology) -> str:
    """Its path in the API."""
    resource = "machinedeployments" if isinstance(entry, MachineDeployment) else "clusters"
    return f"/apis/{entry.api}/namespaces/{entry.namespace}/{resource}/{entry.name}"


def kind_and_name(entry: MachineDeployment | ClusterTopology) -> str:
    """Its kind and name, for messages."""
    kind = "MachineDeployment" if isinstance(entry, MachineDeployment) else "Cluster"
    return f"{kind} {entry.namespace}/{entry.name}"


def get_command(entry: MachineDeployment | ClusterTopology) -> str:
    """The kubectl command that lists its Machines. It includes the API group, because two groups have this kind."""
    group = entry.api.partition("/")[0]
    return f"kubectl -n {entry.namespace} get machinedeployments.{group},machinesets.{group},machines.{group}"


async def read(context: StepContext) -> Json | None:
    """Read the object; None when it is gone. Raises StepError when it was replaced since the plan was made."""
    return await unless_missing(_read(context))


async def change(context: StepContext, decide: Callable[[Json], Json | None]) -> bool:
    """Read the object and apply the patch that `decide` returns for it; return False without a patch or an object."""
    try:
        return await change_object(context, path(entry_of(context)), lambda: _read(context), decide)
    except NotFoundError:
        return False


async def set_version(context: StepContext, version: Version, details: str = "") -> None:
    """Set the object's version unless it already has this one, and label it with this run.

    Raises StepError if it is paused, or if its version is neither the planned one nor that of an earlier hop.
    """
    entry = entry_of(context)

    def patch(raw: Json) -> Json | None:
        refuse_paused(kind_and_name(entry), raw)
        before = spec_version(entry.api, raw)
        if before == version:
            return None
        if before not in {entry.version, *(stop for stop in context.hop_ends if stop <= version)}:
            raise StepError(
                f"{kind_and_name(entry)} is at {before or 'no version'}, but the plan expects {entry.version}: "
                "it was changed after planning",
                fix="restore the version, or abort and create a new plan",
            )
        context.notify(f"{before} -> {version}{details}")
        return rollout_patch(entry.api, raw, version, context.short_run_id)

    try:
        await change(context, patch)
    except ApiError as error:
        if error.starting or outcome_of(error)[0] != "denied":
            raise
        raise StepError(
            f"setting the version of {kind_and_name(entry)} to {version} was refused: {error.message}",
            fix="correct what the response names, then run apply again",
        ) from error


async def _read(context: StepContext) -> Json:
    entry = entry_of(context)
    raw = await context.cluster.get(path(entry))
    uid = raw["metadata"]["uid"]
    if uid != entry.uid:
        raise StepError(
            f"{kind_and_name(entry)} was replaced since the plan was made (uid {entry.uid}, now {uid})",
            fix="create a new plan",
            resumable=False,
        )
    return raw


def is_ours(raw: Json, short_run_id: str) -> bool:
    """Whether this run started the object's current rollout."""
    return rolled_out_by(raw) == short_run_id


async def forget(context: StepContext) -> bool:
    """Remove this run's mark, and return whether it was present."""

    def without(raw: Json) -> Json | None:
        if not is_ours(raw, context.short_run_id):
            return None
        annotation = {"annotations": {ROLLOUT_ANNOTATION: None}} if ROLLOUT_ANNOTATION in annotations_of(raw) else {}
        return {"metadata": {"labels": {ROLLOUT_LABEL: None}, **annotation}}

    return await change(context, without)


def refuse_paused(name: str, raw: Json) -> None:
    """Raise StepError when it is paused: its controllers would not roll out a new version."""
    if is_paused(raw):
        raise StepError(
            f"{name} is paused, so its controllers would not roll out the new version",
            fix="unpause it, then run apply again; to leave it unchanged, abort and create a new plan",
        )
