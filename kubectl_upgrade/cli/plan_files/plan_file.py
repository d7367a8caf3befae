"""Plan files on the command line: reading one from a file or from stdin, and writing one."""

import os
import shutil
import sys
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.model.errors import PlanError, UsageError

if TYPE_CHECKING:
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.repair.plans.plan import RepairPlan

PlanFile = Annotated[Path, typer.Argument(metavar="PLAN", help="The plan file, or - for stdin.  [-f PLAN works, too]")]
PlanOrDirectory = Annotated[
    Path,
    typer.Argument(
        metavar="PLAN",
        help="The plan file, - for stdin, or a directory of plans named CONTEXT.upgrade.yaml.  [-f PLAN works, too]",
    ),
]
STDIN = Path("-")


def is_wave(path: Path) -> bool:
    """Does the argument name a directory of plans?"""
    return path != STDIN and path.is_dir()


def load_plan(path: Path) -> Plan:
    """Read and validate a plan. Raises UsageError for an unreadable file, PlanError for an invalid or unsafe plan."""
    from kubectl_upgrade.planfile.read import load_checked

    return load_checked(plan_bytes(path), name_of(path))


def load_any_plan(path: Path, typed: ApplyCommand | None = None) -> Plan | RepairPlan:
    """Like `load_plan`, for the commands that also take a repair plan. An error offers the plans of unfinished runs."""
    from kubectl_upgrade.cli.plan_files.open_runs import offering_recorded_plans
    from kubectl_upgrade.repair.plans.plan_file import load_any

    with offering_recorded_plans(typed):
        return load_any(plan_bytes(path), name_of(path))


def name_of(path: Path) -> str:
    """The file's name for messages."""
    return "stdin" if path == STDIN else str(path)


def plan_bytes(path: Path, *, may_be_policy: bool = False) -> bytes:
    """The file's content. Raises UsageError if it cannot be read, PlanError if it is empty or too large."""
    from kubectl_upgrade.documents.limits import TooLargeError, read_limited

    if path == STDIN and sys.stdin.isatty():
        notify("reading the plan from the terminal; end it with Ctrl-D")
    try:
        data = read_limited(sys.stdin.buffer if path == STDIN else path)
    except TooLargeError as error:
        raise PlanError(
            f"{name_of(path)} is not a plan: {error.strerror}",
            fix="specify a file that was written by `kubectl upgrade-cp plan`",
        ) from error
    except IsADirectoryError as error:
        raise UsageError(
            f"{path} is a directory, but this command takes a single plan",
            fix=f"specify one of its files, such as {path / 'CONTEXT.upgrade.yaml'}",
        ) from error
    except OSError as error:
        raise UsageError(
            f"the plan {path} cannot be read: {error.strerror}",
            fix="check the file's name; `kubectl upgrade-cp plan -o p.yaml` writes a plan",
        ) from error
    if not data.strip() and may_be_policy:
        fix = "write a policy into it, or a plan with `kubectl upgrade-cp plan -o FILE`"
        raise PlanError(f"{name_of(path)} is empty, so it is neither a plan nor a policy", fix)
    if not data.strip():
        raise PlanError(
            f"{name_of(path)} is empty: did `plan` fail?",
            fix="plan again with `kubectl upgrade-cp plan -o FILE`, which replaces FILE only when there is a plan",
        )
    return data


def output_file(file: Path | None) -> Path | None:
    """The value of -o, or None for stdout. Raises UsageError if no plan can be written to this file.

    Commands call it before their slow checks.
    """
    if file is None or file == STDIN:
        return None
    if file.name in {"yaml", "json"} and file.parent == Path():
        raise UsageError(
            f"-o {file}: -o names the plan's file", fix=f"use -o p.yaml, or -o ./{file} if that is the name"
        )
    places = [file] if file.exists() else []
    if not places or file.is_file():
        places.append(file.resolve().parent)  # the new file is written there first
    if file.is_dir() or not all(os.access(place, os.W_OK) for place in places):
        raise UsageError(f"-o {file}: this file cannot be written", fix="name another one")
    if file.is_file() and _is_policy(file):
        raise UsageError(
            f"-o {file}: this file is an upgrade policy, and the plan would overwrite it",
            fix="write the plan to another file, such as -o p.yaml; `plan -f` reads a policy",
        )
    return file


def _is_policy(file: Path) -> bool:
    from kubectl_upgrade.cli.plan_files.recognize_policy import is_policy
    from kubectl_upgrade.documents.limits import read_limited

    try:
        return is_policy(read_limited(file))
    except OSError:
        return False


def write_text(text: str, file: Path | None) -> None:
    """Write a plan to the file, or to stdout."""
    if file is None:
        sys.stdout.write(text)
        sys.stdout.flush()
    else:
        replace_file(file, text)


def print_next_commands(file: Path | None, command: str, *, blocked: bool, can_prepare: bool = False) -> None:
    """Say how to review and run the plan that `command` has written."""
    if file is not None:
        notify(f"review it:  kubectl upgrade-cp show {quote(str(file))}")
        if not blocked:
            if can_prepare:
                notify(f"prepare it: kubectl upgrade-cp prepare {quote(str(file))}")
            notify(f"run it:     {ApplyCommand(file=str(file))}")
    elif sys.stdout.isatty():
        notify(f"to keep the plan, write it to a file: kubectl upgrade-cp {command} ... -o p.yaml")
    elif not blocked:
        notify("review the file, then: kubectl upgrade-cp apply FILE")


def replace_file(file: Path, text: str) -> None:
    """Replace the file in one step, so that a full disk leaves the old text. A symbolic link stays one."""
    if file.exists() and not file.is_file():  # such as /dev/stdout
        file.write_text(text, encoding="utf-8")
        return
    file = file.resolve()
    new = file.with_name(f".{file.name}.{os.getpid()}")
    try:
        with new.open("x", encoding="utf-8") as written:
            written.write(text)
        if file.exists():
            shutil.copymode(file, new)
        new.replace(file)
    except OSError as error:
        new.unlink(missing_ok=True)
        raise UsageError(
            f"{file} cannot be written: {error.strerror}", fix="free some space, or name another file"
        ) from error
