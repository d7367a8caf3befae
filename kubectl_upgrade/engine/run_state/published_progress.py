"""Writes into the lock how far a run has come and why it has stopped, so that `status` works on any machine."""

from contextlib import suppress
from dataclasses import dataclass

from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.last_apply import LastApply
from kubectl_upgrade.engine.run_state.run import Run
from kubectl_upgrade.model.errors import AccessError, LockedError
from kubectl_upgrade.planfile.stages.targets import last_changes


@dataclass(slots=True)
class _LastChanges:
    """For each node, the `hop/stage/target` after which it is done. Cached, because large plans make it slow."""

    targets: frozenset[str] | None = None


def progress_of(run: Run, activity: str = "") -> lock.Progress:
    """The run's progress now."""
    cached = run.state(_LastChanges)
    if cached.targets is None:
        cached.targets = last_changes(run.plan)
    return lock.Progress(run.history.count_done(cached.targets), len(cached.targets), activity)


async def publish_progress(run: Run, activity: str = "", ended: LastApply | None = None) -> None:
    """Try once, and ignore a failure: this is only information, and the API server may be why the run stops."""
    with suppress(AccessError, LockedError):
        await lock.note_progress(run.world.cluster, run.fence, progress_of(run, activity), ended)
