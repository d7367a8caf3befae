"""`backups save`: its output and its exit code."""

from collections.abc import Mapping

from kubectl_upgrade.cli.terminal.output import Output, notify, write_data
from kubectl_upgrade.model.errors import AccessError, LockedError, StepError, StoppedError, UpgradeError
from kubectl_upgrade.operations.save_backup import NodeResult, OnDemandBackup
from kubectl_upgrade.text.formatting import several
from kubectl_upgrade.world import Json

_AGAIN = "run `kubectl upgrade-cp backups save` again"
_AFTER_RUN = f"{_AGAIN} when that run has ended; `kubectl upgrade-cp status` shows its progress"
# if nodes fail for different reasons, the first of these determines the exit code
_FIXES = {
    StepError: f"fix the errors above, then {_AGAIN}",
    AccessError: f"fix the errors above, then {_AGAIN}",
    LockedError: _AFTER_RUN,
    StoppedError: _AGAIN,
}


async def save(backup: OnDemandBackup, output: Output) -> None:
    """Take the backup and print the result. Raises UpgradeError unless it succeeded on every control plane."""
    try:
        name = await backup.save()
    except LockedError as error:
        raise LockedError(f"no backup was taken: {error.message}", fix=_AFTER_RUN) from error
    results = backup.results
    if output != "text":
        write_data({"name": name, "nodes": [_data(node, result) for node, result in results.items()]}, output)
    if saved := [node for node, result in results.items() if result.saved]:
        notify(f"saved and verified {name} on {', '.join(saved)}; it contains every Secret of the cluster")
    for node, result in results.items():
        for missing in result.not_saved:
            notify(f"warning: the backup on {node} does not include {missing}")
    if any(result.error for result in results.values()):
        raise _failure(results)


def _failure(results: Mapping[str, NodeResult]) -> UpgradeError:
    """Build one error that lists each failed node with its reason."""
    errors = {node: result.error for node, result in results.items() if result.error}
    kind = next((kind for kind in _FIXES if any(isinstance(error, kind) for error in errors.values())), StepError)
    reasons = "".join(
        f"\n  {node}{_remark(results[node])}: {error.message.removeprefix(f'{node}: ')}{_advice(error)}"
        for node, error in errors.items()
    )
    message = f"the backup failed on {len(errors)} of {several(len(results), 'control plane')}:{reasons}"
    return kind(message, fix=_FIXES[kind], resumable=False)


def _advice(error: UpgradeError) -> str:
    return f"\n    -> {error.fix}" if isinstance(error, AccessError) and error.fix else ""


def _remark(result: NodeResult) -> str:
    if not result.saved:
        return ""
    return " (saved only as a last resort)" if result.unwatched else " (saved, but not copied)"


def _data(node: str, result: NodeResult) -> Json:
    return {
        "name": node,
        "saved": result.saved,
        "notSaved": result.not_saved,
        "copy": str(result.copy or ""),
        "error": result.error.message if result.error else "",
    }
