"""`status`: show what a run is doing, who started it, and what to do next."""

import sys
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade.advice.continuing import plan_command
from kubectl_upgrade.cli.connecting.connection import Connection, with_connection_flags
from kubectl_upgrade.cli.plan_files.plan_file import STDIN, is_wave
from kubectl_upgrade.cli.repair.unfinished import close_if_ended, upgrade_or_repair
from kubectl_upgrade.cli.terminal.output import Output, as_text, for_display, json_line
from kubectl_upgrade.cli.terminal.signals import wait_for
from kubectl_upgrade.cli.terminal.wrapping import columns_of, wrap_message
from kubectl_upgrade.engine.run_state.api_reachable import require_api_or_run
from kubectl_upgrade.text.formatting import several, some_of

if TYPE_CHECKING:
    from kubectl_upgrade.operations.status import FirstStep, NodeStatus, Status
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.repair.plans.plan import RepairPlan
    from kubectl_upgrade.world import World

_POLL_SECONDS = 5.0
_MAX_OUTPUT_LINES = 5
_HEADLINES = {
    "none": "No run is in progress",
    "running": "Running",
    "paused": "Paused",
    "waiting": "Waiting for its window",
    "failed": "Failed",
    "aborting": "Aborting",
    "unknown": "State unknown",
}


@with_connection_flags
def status(
    file: Annotated[
        Path | None,
        typer.Argument(
            metavar="PLAN",
            help="The run's plan, needed to find the nodes if the API server is down; or a directory of plans.",
        ),
    ] = None,
    *,
    connection: Connection,
    output: Annotated[
        Output, typer.Option("--output", "-o", help="Output format. json prints one object per line.")
    ] = "text",
    watch: Annotated[bool, typer.Option("--watch", "-w", help="Print each change until the run ends.")] = False,
) -> None:
    """Show whether a run is running, paused, waiting or failed, why, and what to do next. Changes nothing.

    If the API server does not answer, the nodes are asked over ssh. For a directory, print one row per cluster.
    """
    if file is not None and is_wave(file):
        from kubectl_upgrade.cli.waves.status import wave_status

        wave_status(file, connection, output, watch=watch)
        return
    plan, repair = upgrade_or_repair(file, connection)
    if file is None and repair is not None and close_if_ended(repair, connection):
        repair = None
    world = connection.world()
    path = "" if file in {None, STDIN} else str(file)
    wait_for(world, _show(world, plan, repair, output, file=path, watch=watch))


async def _show(
    world: World, plan: Plan | None, repair: RepairPlan | None, output: Output, *, file: str, watch: bool
) -> None:
    if plan is None and repair is None:
        await require_api_or_run(world)
    from kubectl_upgrade.operations.status import ShownNodes, status_from_fences, status_of

    shown, nodes = "", ShownNodes()
    while True:
        if repair is None:
            report = await status_of(world, plan, nodes, file)
        else:
            report = await status_from_fences(world, [node.machine for node in repair.nodes.values()], file)
        text = _printed(report, output)
        if text != shown:
            separator = "\n" if shown and output == "text" else ""
            columns = columns_of(sys.stdout) if output == "text" else 0
            sys.stdout.write(f"{separator}{wrap_message(text, columns) if columns else text}\n")
            sys.stdout.flush()
        shown = text
        if not watch or not report.run:
            return
        await world.clock.sleep(_POLL_SECONDS)


def _printed(report: Status, output: Output) -> str:
    if output == "yaml":
        return "---\n" + as_text(asdict(report), "yaml").rstrip()
    return json_line(asdict(report)) if output == "json" else "\n".join(lines(report))


def lines(report: Status) -> Iterator[str]:
    """The status as lines of text. Line breaks in texts from the lock and the nodes are removed."""
    return (for_display(" ".join(line.splitlines())) for line in _lines(report))


def _answer_lines(report: Status) -> Iterator[str]:
    answer = report.answer
    yield _HEADLINES[answer.state] + (f": {answer.reason}" if answer.reason else ".")
    if answer.nodes_planned:
        yield f"{answer.nodes_done} of {several(answer.nodes_planned, 'node')} done."
    elif report.run and answer.nodes_planned is None:
        yield "It is not known how many nodes are done."
    if report.down:
        yield f"Down now: {some_of([f'{down.name} (since {down.since})' for down in report.down])}."
    elif report.down is None and (answer.nodes_done or any(node.working for node in report.nodes)):
        yield "It is not known whether workloads are down."
    busy = [node.name for node in report.nodes if node.state == "running"]
    if busy and answer.state != "running":
        yield f"A step is still running on {some_of(busy)}, and continues without a client."
    yield from (f"   -> {line}" for line in answer.advice)


def _lines(report: Status) -> Iterator[str]:
    yield from _answer_lines(report)
    yield ""
    yield f"API    {report.api}"
    if report.run:
        whose = f" of {report.who} since {report.since}" if report.who else " (found on the nodes)"
        yield f"run    {report.run[:8]}{whose}"
        if report.campaign:
            yield f"in     campaign {report.campaign}, {report.state}"
        if report.step:
            stopped = f", stopped since {report.answer.since}" if report.answer.since else ""
            yield f"at     {report.step}{stopped}"
        if report.ending:
            yield f"ending {report.ending}"
    yield from (f"using  {group}" for group in report.versions)
    if report.first_step is not None:
        yield f"step   {_first_step(report.first_step)}"
    for node in report.nodes:
        yield from _node_lines(node)


def _first_step(step: FirstStep) -> str:
    """Describe a two-step upgrade (`plan --two-step`) whose control planes still emulate the previous version."""
    told = f"first of two: control planes run {step.runs} and emulate {step.behaves_as}"
    if not step.since:
        return f"{told}; to make that final: {plan_command(step.runs)}"
    return (
        f"{told} since {step.since}; until {step.until}, make it final (`apply`), or undo it (`abort`, then "
        "`rollback -o FILE`, then `apply FILE`)"
    )


def _node_lines(node: NodeStatus) -> Iterator[str]:
    ready = {True: "Ready", False: "NotReady", None: ""}[node.ready]
    if node.prepared:
        phase = "prepared"
    elif node.working:
        phase = "in process"
    else:
        phase = ""
    marks = [ready, phase, "cordoned by the run" if node.cordoned_by_run else ""]
    action = f"{node.action.split()[0]}: {node.state}, started {node.since}" if node.action.strip() else ""
    yield f"node   {node.name:<10} " + "; ".join(word for word in (*marks, action, node.doing or node.said) if word)
    if node.state and node.state != "exited 0":
        yield from (f"       | {line}" for line in node.output[-_MAX_OUTPUT_LINES:])
