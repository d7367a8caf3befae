"""Reads many clusters at once, in this process, and changes nothing in them."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.terminal.ended_runs import close_ended_run
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.password_prompt import is_prompting
from kubectl_upgrade.cli.terminal.silence import PROGRESS_SECONDS
from kubectl_upgrade.cli.waves.counter import TERMINAL_SECONDS
from kubectl_upgrade.cli.waves.directory import Member, Wave
from kubectl_upgrade.engine.campaigns.campaign import ClusterState
from kubectl_upgrade.model.errors import UpgradeError
from kubectl_upgrade.operations.wave_state import cluster_state
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world.api.kubeconfig import files_read_once

_AT_ONCE = 32


def survey(wave: Wave, connection: Connection, quiet: float, campaign: str = "") -> dict[str, ClusterState]:
    """Return the state of each cluster in a directory of plans, by context.

    With `campaign`, only a run of that campaign counts as the plan's own. `quiet` is the number of seconds before
    progress is printed. The caller passes it, because a child process cannot tell whether the output is a terminal.
    """
    members = {member.context: member for member in wave.members}
    return ask_each(list(members), lambda context: _state(members[context], connection, campaign), _AT_ONCE, quiet)


def ask_each[T](
    contexts: Sequence[str], ask: Callable[[str], Awaitable[T]], at_once: int, quiet: float
) -> dict[str, T]:
    """Call `ask` for each context, and print the progress. The answers are in the order of the contexts."""
    with files_read_once():
        return asyncio.run(_ask_each(contexts, ask, at_once, quiet))


async def _ask_each[T](
    contexts: Sequence[str], ask: Callable[[str], Awaitable[T]], at_once: int, quiet: float
) -> dict[str, T]:
    answers: dict[str, T] = {}
    asking: dict[str, None] = {}
    queue = iter(contexts)

    async def ask_in_turn() -> None:
        for context in queue:
            asking[context] = None
            answers[context] = await ask(context)
            del asking[context]
            await asyncio.sleep(0)  # an answer may need no request, and the progress must still be printed

    work = asyncio.gather(*(ask_in_turn() for _ in range(at_once)))
    last, printed_at = "", time.monotonic()
    while not (await asyncio.wait([work], timeout=TERMINAL_SECONDS))[0]:
        line = f"reading clusters: {len(answers)} of {len(contexts)}; waiting for {some_of(list(asking), 3)}"
        is_due = time.monotonic() - printed_at >= (PROGRESS_SECONDS if line == last else quiet)
        if asking and is_due and not is_prompting():
            notify(line)
            last, printed_at = line, time.monotonic()
    await work
    return {context: answers[context] for context in contexts}


async def _state(member: Member, connection: Connection, campaign: str) -> ClusterState:
    try:
        plan = member.plan()
        world = replace(connection, context=member.context).world()
    except UpgradeError as error:
        return ClusterState(state="invalid", message=str(error))
    try:
        cluster = await cluster_state(world, plan, campaign)
        # usually no child process runs for these states, so close a stale local record of the run here
        if cluster.state in {"done", "outage", "aborted"}:  # no process is started for these, which would do it
            await close_ended_run(world, plan.cluster.uid)
        return cluster
    finally:
        await world.close()
