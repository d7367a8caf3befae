"""Checks the commands that messages suggest, in every test that uses `run_program` or an `Operator`.

Each command must parse, keep the connection flags, and overwrite no file. If the last message of a test is about a
simulated cluster, its commands are also run there, and must not be refused. That happens after the test has passed, so
nothing changes under its assertions.
"""

import os
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.terminal import suggested
from kubectl_upgrade.cli.terminal.output import for_display
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.world import World
from tests.support.following.commands import Command, commands_in, problems_of


@dataclass(frozen=True)
class Scene:
    """Where a message is printed."""

    model: ModelCluster
    world: Callable[[], World]
    time: Callable[[], float]
    """the virtual time that the test has reached"""
    plan: Plan | None = None
    """what the placeholder PLAN stands for"""
    failed: bool = False
    """the message is an error, whose cause the test may have left in place"""
    directory: Path | None = None
    state_home: str | None = None
    changes: int = 0
    """how many changes clients had made until then"""
    clients: int = 0


@dataclass
class Advice:
    """What one test has been advised."""

    checked: int = 0
    problems: list[str] = field(default_factory=list)
    last: tuple[Scene, list[Command]] | None = None


# has an entry while a test's function runs
CURRENT: list[Advice] = []
# has an entry while the program is connected to a simulated cluster
CONNECTED: list[Scene] = []


def notice_call(words: list[str], stdout: str, stderr: str) -> None:
    """Check what the program has printed. On stdout, only `status` advises; YAML may fold a command."""
    text = stderr + (stdout if words[:1] == ["status"] and "yaml" not in words else "")
    scene = replace(CONNECTED[-1], failed="error: " in stderr) if CONNECTED else None
    if "--context" in words[:-1]:
        _notice(text, ["--context", words[words.index("--context") + 1]], scene)
    else:
        notice_message(text, scene)


def notice_message(text: str, scene: Scene | None) -> None:
    """Check a message as a call with --context would print it."""
    text = "\n".join(line for line in text.splitlines() if "kubectl " in line)
    if text:
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(suggested, "_typed", {})  # the test may have set flags of its own
            suggested.remember(Connection(context="advised"))
            text = for_display(text)
    _notice(text, ["--context", "advised"], scene)


def skip_last_message() -> None:
    """For a test that ends in a state in which the commands of its last message cannot work. Say why in a comment."""
    CURRENT[-1].last = None


def _notice(text: str, flags: list[str], scene: Scene | None) -> None:
    if not CURRENT:
        return
    advice, commands = CURRENT[-1], commands_in(text)
    advice.checked += len(commands)
    advice.problems += [f"{command.text}: {problem}" for command in commands for problem in problems_of(command, flags)]
    advice.last = None
    if scene and commands:
        scene = replace(scene, directory=Path.cwd(), state_home=os.environ.get("XDG_STATE_HOME"))
        advice.last = replace(scene, changes=len(scene.model.landed), clients=len(scene.model.clients)), commands
