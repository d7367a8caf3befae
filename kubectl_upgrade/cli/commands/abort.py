"""`abort`: end a stopped run."""

import re
from pathlib import Path
from typing import Annotated

import typer

from kubectl_upgrade import full_version
from kubectl_upgrade.cli.completion import nodes, runs
from kubectl_upgrade.cli.connecting.connection import Connection, who, with_connection_flags
from kubectl_upgrade.cli.help_topics import Topic
from kubectl_upgrade.cli.repair.unfinished import close_if_ended, upgrade_or_repair
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.engine.run_state.api_reachable import require_api_soon
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.names import TYPED_RUN_ID


@with_connection_flags
def abort(
    file: Annotated[
        Path | None,
        typer.Argument(metavar="PLAN", help="The run's plan. Required if this machine has no record of the run."),
    ] = None,
    *,
    connection: Connection,
    wanted: Annotated[
        str,
        typer.Option(
            "--run", metavar="RUN", autocompletion=runs, help="End this run, which was started on another machine."
        ),
    ] = "",
    without: Annotated[
        list[str] | None,
        typer.Option(
            "--without",
            metavar="NODE",
            autocompletion=nodes,
            help="Skip this node because it is no longer reachable over ssh. Can be repeated.",
        ),
    ] = None,
    # abort never asks for confirmation
    yes: Annotated[bool, Topic.UNLISTED.flag("--yes", "-y")] = False,
) -> None:
    """End a stopped run and remove what it left on the cluster: cordons, labels, fences and its lock.

    Nodes keep their current versions. The output lists them, and the commands to continue or roll back.
    Only a node whose replacement was interrupted, and whose components do not become ready, is restarted with its
    previous files. abort announces that, and waits for it.
    It also stops a running trial or drain forecast, including one that `prepare` has started.
    """
    del yes
    if file is not None and re.fullmatch(TYPED_RUN_ID, str(file)) and not file.exists():
        raise UsageError(
            f"{file} looks like the ID of a run, but the argument of abort is a plan file",
            fix=f"on the machine that started the run, use `abort` alone; on any other, use `abort --run {file} PLAN`",
        )
    plan, repair = upgrade_or_repair(file, connection)
    if file is None and repair is not None and close_if_ended(repair, connection):
        if not wanted:
            return  # the repair was meant, and not an upgrade that it has suspended
        repair = None
    world = connection.world()
    if repair is not None:
        from kubectl_upgrade.cli.repair.apply import end_repair

        end_repair(world, repair, wanted)
        return

    async def work() -> None:
        await require_api_soon(world)
        from kubectl_upgrade.cli.terminal.progress import PlainProgress
        from kubectl_upgrade.engine.cleanup.abort import NoRunError
        from kubectl_upgrade.engine.cleanup.abort import abort as end
        from kubectl_upgrade.engine.run_state.run import ApplyOptions, Stop
        from kubectl_upgrade.operations.abort_prepare import abort_prepare

        apply_options = ApplyOptions(
            who=who(), tool=full_version(), watch=PlainProgress(world.clock, verbose=False), stop=Stop()
        )
        skipped = frozenset(without or ())
        try:
            await end(world, apply_options, skipped, run=wanted, plan=plan)
        except NoRunError:
            if not await abort_prepare(world, skipped, notify):
                raise
        else:
            notify("the run has ended")

    wait_for(world, work())
