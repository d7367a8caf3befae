"""Answers kubectl's requests for shell completion with the candidates for a word."""

import asyncio
import os
import sys
from collections.abc import Callable, Coroutine
from dataclasses import fields
from pathlib import Path
from typing import TYPE_CHECKING, Any

import typer
from typer._click.shell_completion import _resolve_context, _resolve_incomplete

from kubectl_upgrade.cli.app import PROG, app
from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.help_topics import Topic
from kubectl_upgrade.cli.plan_files.plan_file import load_plan
from kubectl_upgrade.model.errors import UpgradeError

if TYPE_CHECKING:
    from kubectl_upgrade.world import World


# https://pkg.go.dev/github.com/spf13/cobra#ShellCompDirective
_NO_SPACE, _NO_FILES = 2, 4
# metavar → cobra's answer that lets the shell complete paths itself: `:8` files with these suffixes, `:0` any file,
# `:16` directories
_FILES = {"PLAN": ["yaml", "yml", ":8"], "NEWER": ["yaml", "yml", ":8"], "FILE": [":0"], "DIR": [":16"]}


def answer_kubectl() -> None:
    """Print what may follow the words in `sys.argv`. kubectl runs this as `kubectl_complete-upgrade_cp`.

    The answer has cobra's format: a line `value<TAB>help` for each candidate, then a colon and a number that tells the
    shell what to do with them.
    https://github.com/kubernetes/kubernetes/blob/master/staging/src/k8s.io/kubectl/pkg/cmd/plugin_completion.go
    """
    # a credential plugin must not ask for input while the shell completes
    sys.stdin = Path(os.devnull).open()  # noqa: SIM115 - it stays open until the process exits
    for line in complete(sys.argv[1:]):
        sys.stdout.write(f"{line}\n")


def complete(words: list[str]) -> list[str]:
    """Candidates for the last word, which may be empty."""
    *before, word = words or [""]
    # leave out a flag whose value is being typed: the parser would reject the whole line
    whole = before[:-1] if before and before[-1].startswith("-") else before
    with _resolve_context(typer.main.get_command(app), {}, PROG, whole) as context:
        return _candidates(context, before, word)


def _candidates(context: Any, before: list[str], word: str) -> list[str]:
    for parameter in context.command.params:
        # also complete the flags that only `options` lists
        parameter.hidden = getattr(parameter, "rich_help_panel", None) == Topic.UNLISTED
    wanted, word = _resolve_incomplete(context, before, word)
    if files := _FILES.get(str(getattr(wanted, "metavar", ""))):
        return files
    completions = wanted.shell_complete(context, word)
    lines = [f"{item.value}\t{' '.join(item.help.split())}" if item.help else str(item.value) for item in completions]
    unfinished = any(item.value.endswith("=") for item in completions)
    return [*lines, f":{_NO_FILES | (_NO_SPACE if unfinished else 0)}"]


# the functions below complete flags and arguments; they return nothing if the cluster takes longer than this
_SECONDS = 3
_CONTROL_PLANE = "node-role.kubernetes.io/control-plane"


def nodes(ctx: typer.Context) -> list[tuple[str, str]]:
    """Nodes of the cluster, with their role."""
    from kubectl_upgrade.facts.shapes import NodeShape

    def about(node: Any) -> tuple[str, str]:
        labels = node["metadata"].get("labels") or {}
        return node["metadata"]["name"], "control plane" if _CONTROL_PLANE in labels else "worker"

    async def ask(world: World) -> list[tuple[str, str]]:
        return list(await world.cluster.list_mapped("/api/v1/nodes", about, shape=NodeShape))

    return _from_cluster(ctx, ask)


def workers(ctx: typer.Context) -> list[str]:
    """The workers of the plan on the command line."""
    plan = _plan(ctx)
    return [node.name for pool in plan.pools for node in pool.nodes] if plan else []


def stages(ctx: typer.Context) -> list[str]:
    """The stages of the plan on the command line."""
    plan = _plan(ctx)
    return list(dict.fromkeys(stage.stage for hop in plan.hops for stage in hop.stages)) if plan else []


def runs(ctx: typer.Context) -> list[tuple[str, str]]:
    """The run that holds the cluster's lock, and the unfinished runs of this machine."""
    from kubectl_upgrade.engine.run_state import lock
    from kubectl_upgrade.world.state.directory import DirectoryState, default_root

    async def ask(world: World) -> list[tuple[str, str]]:
        held = await lock.holder(world.cluster)
        return [(held.run[:8], f"started by {held.who} at {held.since}")] if held and held.run else []

    descriptions = dict(_from_cluster(ctx, ask))
    for known in asyncio.run(DirectoryState(default_root()).unfinished()):
        descriptions.setdefault(known.run[:8], "started on this machine")
    return list(descriptions.items())


def kept_runs() -> list[tuple[str, str]]:
    """All runs in this machine's state directory, the newest first."""
    from kubectl_upgrade.world.state.directory import default_root
    from kubectl_upgrade.world.state.stored_runs import stored_runs

    try:
        return [(run.run[:8], f"{run.cluster} to {run.to}, {run.state}") for run in stored_runs(default_root())]
    except UpgradeError:
        return []


def explain_topics() -> list[tuple[str, str]]:
    """What `explain` can explain."""
    from kubectl_upgrade.checks import CHECKS
    from kubectl_upgrade.cli.manual import titles
    from kubectl_upgrade.planner.order.stage_purposes import STAGES
    from kubectl_upgrade.steps import STEPS

    return [
        *((name, check.what) for name, check in CHECKS.items()),
        *((name, step.TITLE) for name, step in STEPS.items()),
        *STAGES.items(),
        *titles().items(),
    ]


def waivable_checks() -> list[tuple[str, str]]:
    """`CHECK=` for each check that may be waived; the user types the reason."""
    from kubectl_upgrade.checks import CHECKS

    return [(f"{name}=", check.what) for name, check in CHECKS.items() if check.waivable]


def targets() -> list[str]:
    """Values of --to that are valid whatever the package repositories offer."""
    from kubectl_upgrade.rules import known_minors

    return ["latest-patch", *(f"v{minor}" for minor in known_minors())]


def _from_cluster(ctx: typer.Context, ask: Callable[[World], Coroutine[Any, Any, list[Any]]]) -> list[Any]:
    """Query the cluster that the flags on the command line select."""
    flags = {field.name: ctx.params[field.name] for field in fields(Connection) if ctx.params.get(field.name)}
    flags["request_timeout"] = f"{_SECONDS}s"

    async def answer() -> list[Any]:
        world = Connection(**flags).world()
        try:
            return await ask(world)
        finally:
            await world.cluster.close()

    try:
        return asyncio.run(answer())
    except UpgradeError:
        return []


def _plan(ctx: typer.Context) -> Any:
    try:
        return load_plan(Path(ctx.params["file"]))
    except UpgradeError, KeyError, TypeError:
        return None
