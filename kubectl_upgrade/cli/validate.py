"""`validate`: check plan files without a cluster."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from kubectl_upgrade.cli.output import Output, OutputFlag, write_data
from kubectl_upgrade.cli.plan_file import name_of, plan_bytes
from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.model.text import harmless


def validate(
    files: Annotated[list[Path], typer.Argument(metavar="PLAN", help="Plan files, or - for stdin.")],
    *,
    output: OutputFlag = Output.TEXT,
) -> None:
    """Check that plan files are valid and safe, and print their digests. Does not contact the cluster."""
    from kubectl_upgrade.planfile.plan import digest
    from kubectl_upgrade.planfile.schema import validate as judge
    from kubectl_upgrade.report.review import blocked, risks

    wrong: list[PlanError] = []
    found: list[dict[str, object]] = []
    for file in files:
        try:
            plan = judge(plan_bytes(file), name_of(file))
        except PlanError as error:  # continue with the other files
            wrong.append(error)
            found.append({"file": name_of(file), "valid": False, "message": error.message})
            continue
        told = [f"warning: {warning}" for warning in (*blocked(plan), *risks(plan))]
        about = {"from": str(plan.cluster.from_), "to": str(plan.cluster.to), "digest": digest(plan), "notes": told}
        found.append({"file": name_of(file), "valid": True, **about})
        if output is not Output.TEXT:
            continue
        typer.echo(f"{harmless(name_of(file))}: valid, {' -> '.join(map(str, plan.way))}")
        typer.echo(f"digest {digest(plan)}")
        for line in told:
            typer.echo(line)
    if output is not Output.TEXT:
        write_data(found, output)
    if wrong:
        raise PlanError("\n".join(error.message for error in wrong), fix=wrong[0].fix)
