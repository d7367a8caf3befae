"""`validate`: check plan files without a cluster."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from kubectl_upgrade.cli.plan_file import is_wave, name_of, plan_bytes
from kubectl_upgrade.cli.terminal.output import Output, OutputFlag, write_data
from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.model.text import escape_for_terminal, several

if TYPE_CHECKING:
    from kubectl_upgrade.cli.waves.directory import Member
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.world import Json


def validate(
    files: Annotated[
        list[Path], typer.Argument(metavar="PLAN", help="Plan files, directories of plans, or - for stdin.")
    ],
    *,
    output: OutputFlag = Output.TEXT,
) -> None:
    """Check that plan files are valid and safe, and print their digests. Does not contact the cluster.

    For a directory, also check the file names and that no cluster has two plans, and print one digest for all plans.
    """
    errors: list[PlanError] = []
    results: list[Json] = []
    for file in files:
        try:
            result, lines = _directory(file) if is_wave(file) else _file(file)
        except PlanError as error:  # continue with the other files
            errors.append(error)
            results.append({"file": name_of(file), "valid": False, "message": error.message})
            continue
        results.append(result)
        if output is Output.TEXT:
            typer.echo(escape_for_terminal("\n".join(lines)))
    if output is not Output.TEXT:
        write_data(results, output)
    if errors:
        raise PlanError("\n".join(error.message for error in errors), fix=errors[0].fix)


def _file(file: Path) -> tuple[Json, list[str]]:
    """The result as data and as lines of text."""
    from kubectl_upgrade.planfile import schema

    plan = schema.validate(plan_bytes(file), name_of(file))
    result = _result(name_of(file), plan)
    return result, [f"{name_of(file)}: valid, {_versions(plan)}", f"digest {result['digest']}", *result["notes"]]


def _directory(directory: Path) -> tuple[Json, list[str]]:
    """Like `_file`. The text has only the directory's digest, which is the one that `apply DIR` takes."""
    from kubectl_upgrade.cli.waves.directory import read_wave
    from kubectl_upgrade.planfile import schema

    plans: list[Json] = []
    lines: list[str] = []

    def add(member: Member, plan: Plan, _: bytes) -> None:
        plans.append({"context": member.context, **_result(str(member.file), plan)})
        lines.extend(f"{member.context}: {line}" for line in (f"valid, {_versions(plan)}", *plans[-1]["notes"]))

    wave = read_wave(directory, add, schema.validate)
    result = {"file": str(directory), "valid": True, "digest": wave.digest, "plans": plans}
    return result, [*lines, f"{directory}: {several(len(plans), 'valid plan')}", f"digest {wave.digest}"]


def _result(name: str, plan: Plan) -> Json:
    from kubectl_upgrade.planfile.plan import digest
    from kubectl_upgrade.report.review import blocked, risks

    notes = [f"warning: {warning}" for warning in (*blocked(plan), *risks(plan))]
    versions = {"from": str(plan.cluster.from_), "to": str(plan.cluster.to)}
    return {"file": name, "valid": True, **versions, "digest": digest(plan), "notes": notes}


def _versions(plan: Plan) -> str:
    return " -> ".join(map(str, plan.version_path))
