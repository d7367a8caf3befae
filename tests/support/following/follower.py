"""Runs the commands of a test's last message, after the test, on the simulated cluster that it has left."""

import asyncio
import tempfile
from pathlib import Path

import pytest

from kubectl_upgrade.engine.ready_plan import preflight
from kubectl_upgrade.model.errors import LockedError, PlanError, UpgradeError, UsageError
from kubectl_upgrade.planfile.write import write
from tests.cli.program import run_program
from tests.support.following import Scene
from tests.support.following.commands import Command, parsed
from tests.support.simulated_program import connected_to

# With any other code, the command was accepted, and has met the problem that the operator was told to fix first.
_REFUSALS = {UpgradeError.exit_code, UsageError.exit_code, PlanError.exit_code, LockedError.exit_code}
# The commands whose acceptance depends on the state. `apply` goes first: an `abort` beside it is the alternative.
_FOLLOWED = ("apply", "abort", "plan", "rollback")
_HINT = "Correct the advice. If no operator could be in this state, call following.skip_last_message() in the test."


def follow(scene: Scene, commands: list[Command]) -> int:
    """Run the first command of each kind, and fail the test if one is refused. Returns how many were run."""
    if len(scene.model.landed) != scene.changes:  # the test has continued in some other way
        return 0
    # drift may be the very cause that has to be fixed first, or something that the test has added since
    may_be_stale = scene.failed or len(scene.model.clients) != scene.clients
    scene.model.faults.clear()
    for node in scene.model.nodes.values():  # advice for an unreachable node is meant for when it is back
        node.cut_until = 0
    with (
        pytest.MonkeyPatch.context() as patch,
        tempfile.TemporaryDirectory() as scratch,
        connected_to(scene.model, patch, scene.world, start=scene.time(), settle_seconds=0),
    ):
        patch.chdir(scene.directory if scene.directory.is_dir() else scratch)
        patch.setenv("XDG_STATE_HOME", scene.state_home or scratch)
        complete = [command for command in commands if command.is_ours and _is_complete(scene, command)]
        firsts = {command.words[0]: command for command in reversed(complete)}
        chosen = [firsts[name] for name in _FOLLOWED if name in firsts]
        for command in chosen:
            code, output = _run(scene, command.words, Path(scratch))
            if code in _REFUSALS and not (may_be_stale and "stale" in output):
                pytest.fail(f"the suggested command is refused: {command.text}\n{output}\n{_HINT}", pytrace=False)
    return len(chosen)


def _is_complete(scene: Scene, command: Command) -> bool:
    """Whether it needs nothing from the operator, and no file that another command has yet to write."""
    if command.has_placeholder:
        return False
    values = parsed(*command.words)
    if values.get("file") == "PLAN":
        return scene.plan is not None
    if command.words[0] == "apply" and not isinstance(values["file"], str):  # the name of the command, in a sentence
        return False
    return not isinstance(values.get("file"), str) or Path(values["file"]).is_file()


def _run(scene: Scene, words: list[str], scratch: Path) -> tuple[int, str]:
    """`apply` goes as far as its confirmation."""
    if words[0] == "apply" and "PLAN" in words:
        return asyncio.run(_preflight(scene, parsed(*words)["take_over"] or ""))
    if "PLAN" in words:
        (scratch / "PLAN").write_text(write(scene.plan))
    words = [scratch / word if word == "PLAN" else word for word in words if word != "--yes"]
    if words[0] in {"plan", "rollback"}:
        words += ["-o", scratch / "new.yaml"]
    done = run_program(*words, typed="no\n")
    return done.returncode, done.stderr


async def _preflight(scene: Scene, take_over: str) -> tuple[int, str]:
    """What `apply` does before it asks, without the time for writing and reading the plan."""
    try:
        ready = await preflight(scene.world(), scene.plan, take_over)
    except UpgradeError as error:
        return error.exit_code, f"{error}\n{error.fix}"
    if ready.journal:
        await ready.journal.close()
    return 0, ""
