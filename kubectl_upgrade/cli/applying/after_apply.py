"""Runs the operator's `after-apply` hook when `apply` ends, whatever the result.

Unlike the other hooks, it is not a step of the plan, because it must also run if the plan is refused.
"""

import asyncio
import signal
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

from kubectl_upgrade.cli.connecting.connection import Connection, hooks_directory
from kubectl_upgrade.cli.settings import Settings, config_path
from kubectl_upgrade.cli.terminal.output import error_lines, for_display, notify
from kubectl_upgrade.cli.terminal.summary import result_lines
from kubectl_upgrade.model.errors import AccessError, AlreadyDoneError, StoppedError, UpgradeError
from kubectl_upgrade.model.names import AFTER_APPLY
from kubectl_upgrade.model.run.comparison import ALL_HEALTHY
from kubectl_upgrade.model.run.downtime import DISK_PRESSURE, DOWN

if TYPE_CHECKING:
    from kubectl_upgrade.cli.waves.directory import Wave
    from kubectl_upgrade.engine.campaigns.campaign import ClusterState
    from kubectl_upgrade.engine.run_state.history import History
    from kubectl_upgrade.planfile.plan import Plan

LIMIT_SECONDS = 60
# far below Linux's limit of 128 KiB for one environment variable, and short enough for a chat message
MAX_SUMMARY = 3500
_OMITTED = "\n[...]\n"


@dataclass(slots=True)
class Outcome:
    """What the hook is told. `apply` adds each fact as soon as it is known."""

    digest: str = ""
    context: str | None = None
    """None until the kubeconfig has selected a cluster, and for a directory of plans"""
    result: str = "done"
    exit_code: int = 0
    summary: list[str] = field(default_factory=list)

    def add_run(self, plan: Plan, history: History) -> None:
        """Add the summary of a finished run."""
        from kubectl_upgrade.report.availability import availability_lines

        self.summary += [
            f"{plan.cluster.name} is at {plan.cluster.to} (run {history.journal.run[:8]})",
            *availability_lines(history),
            *result_lines(plan, history),
        ]

    def add_wave(self, wave: Wave, states: Mapping[str, ClusterState], queued: int) -> None:
        """Add the totals of a directory of plans, and each cluster that is not done or not healthy."""
        from kubectl_upgrade.cli.waves.table import totals

        self.digest = wave.digest
        self.result = "done" if queued else "already-done"
        self.summary.append(totals(cluster.state for cluster in states.values()))
        for context, cluster in states.items():
            if cluster.state != "done":
                reason = cluster.message.partition("\n")[0]
                self.summary.append(f"{context}: {cluster.state}" + (f": {reason}" if reason else ""))
                if cluster.health:
                    self.summary.append(f"{context}: {cluster.health}")
            elif _is_noteworthy(cluster.health):
                self.summary.append(f"{context}: done. {cluster.health}")

    def add_error(self, error: BaseException) -> None:
        """Add the exception that ends the command."""
        if isinstance(error, UpgradeError):
            stopped = "already-done" if isinstance(error, AlreadyDoneError) else "stopped"
            self.result, self.exit_code = stopped if isinstance(error, StoppedError) else "failed", error.exit_code
            self.summary += error_lines(error)
        elif isinstance(error, SystemExit | KeyboardInterrupt):
            self.result, self.exit_code = "stopped", getattr(error, "code", 128 + signal.SIGINT)
            self.summary.append("interrupted")
        else:
            self.result, self.exit_code = "failed", 1
            self.summary.append(f"error: unexpected {error!r}")


@contextmanager
def run_hook_on_exit(file: Path, connection: Connection) -> Iterator[Outcome]:
    """Run the hook when the block ends. Whatever happens to the hook, the block's own exception is raised."""
    outcome = Outcome()
    try:
        yield outcome
    except BaseException as error:
        outcome.add_error(error)
        raise
    finally:
        try:
            failure = asyncio.run(_run_hook(file, connection, outcome))
        except asyncio.CancelledError, KeyboardInterrupt:
            failure = "was interrupted"
        except Exception as error:  # noqa: BLE001 - the result of `apply` matters more
            fix = f"; {error.fix}" if isinstance(error, UpgradeError) and error.fix else ""
            failure = f"did not run: {error}{fix}"
        if failure:
            notify(f"warning: your hook {AFTER_APPLY} {failure}")


async def _run_hook(file: Path, connection: Connection, outcome: Outcome) -> str:
    """Run the hook if there is one, and print its output. Returns how it failed; empty if it did not."""
    from kubectl_upgrade.engine.remote.output import Printed
    from kubectl_upgrade.world import HookCall

    settings = Settings(config_path(), lenient=True)
    hooks = hooks_directory(settings, connection.hooks)
    hook = hooks.find(AFTER_APPLY)
    if hook is None:
        return ""
    if task := asyncio.current_task():
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            asyncio.get_running_loop().add_signal_handler(number, task.cancel)
    environment = _variables(file, connection, outcome)
    call = HookCall(name=AFTER_APPLY, file=hook.sha256, node="", environment=environment, limit_seconds=LIMIT_SECONDS)
    printed = Printed(lambda line: notify(f"  {AFTER_APPLY} | {line}"))
    notify(f"running your hook {AFTER_APPLY}")
    if outcome.context is not None:
        with suppress(AccessError):  # the kubeconfig has become unreadable; the hook must run anyway
            return _failure(
                await hooks_directory(settings, connection.hooks, connection.options(0)).run(call, printed.add)
            )
    return _failure(await hooks.run(call, printed.add))


def _failure(exit_code: int | None) -> str:
    if exit_code is None:
        return f"timed out after {LIMIT_SECONDS} s"
    return f"exited {exit_code}" if exit_code else ""


def _variables(file: Path, connection: Connection, outcome: Outcome) -> dict[str, str]:
    summary = "\n".join(map(for_display, outcome.summary))
    if len(summary) > MAX_SUMMARY:  # the beginning says what happened, and the end what to do
        half = (MAX_SUMMARY - len(_OMITTED)) // 2
        summary = summary[:half] + _OMITTED + summary[-half:]
    values = {
        "MOMENT": AFTER_APPLY,
        "RESULT": outcome.result,
        "EXIT_CODE": str(outcome.exit_code),
        "SUMMARY": summary,
        "FILE": str(file),
        "PLAN": outcome.digest,
        "CONTEXT": outcome.context or connection.context or "",
    }
    return {f"UPGRADE_CP_{name}": value for name, value in values.items()}


def _is_noteworthy(health: str) -> bool:
    """Whether a finished run's sentence about its workloads reports anything other than that all are healthy."""
    return DOWN in health or DISK_PRESSURE in health or bool(health and not health.startswith(ALL_HEALTHY))
