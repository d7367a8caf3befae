"""Writes a new plan to a file or to stdout, and prints its summary and the next commands."""

from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from kubectl_upgrade.cli.plan_files.plan_file import print_next_commands, write_text
from kubectl_upgrade.cli.terminal.output import notify

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.events import Estimate
    from kubectl_upgrade.planfile.plan import Plan


def write_plan(
    made: Plan,
    file: Path | None = None,
    command: str = "plan",
    *,
    origin: str = "",
    blockers: int = 0,
    expected: Estimate | None = None,
) -> None:
    """Write the plan to the file or to stdout, and print the next commands to stderr.

    `command`: the one that made the plan. `origin`: its `origin_of`. `blockers`: how many the checks found.
    Raises PreflightError if they found none but the plan is unsafe; it is then written, so that it can be corrected.
    """
    from kubectl_upgrade.cli.planning.usable_plan import require_valid
    from kubectl_upgrade.operations.prepare import stages_to_prepare
    from kubectl_upgrade.planfile.write import write

    text = write(replace(made, origin=origin))
    write_text(text, file)
    if not blockers:
        require_valid(made, text)
    print_plan(made, expected)
    can_prepare = not made.is_rollback and bool(made.hops and stages_to_prepare(made.hops[0]))
    print_next_commands(file, command, blocked=bool(blockers), can_prepare=can_prepare)


def print_plan(made: Plan, expected: Estimate | None = None) -> None:
    """Print the plan's cluster, versions and digest, and how long it may take: by default, going by the plan alone."""
    from kubectl_upgrade.planfile.plan import digest
    from kubectl_upgrade.planfile.summary.overview import node_counts, overview
    from kubectl_upgrade.review.estimate import estimate
    from kubectl_upgrade.review.plan_warnings.risks import risks

    if any(entry.result == "blocker" for entry in made.preflight) and not made.hops:
        notify("the plan has no steps, because a check blocks (above)")
    elif not made.hops:
        from_, to = made.cluster.from_, made.cluster.to
        notify("nothing to do" if from_ == to else f"nothing to do between {from_} and {to}")
    way = f"{made.cluster.from_} -> {made.cluster.to}"
    if made.is_maintenance:
        way = f"maintenance, Kubernetes stays at {made.cluster.to}"
    notify(f"plan for {made.cluster.name}: {way}, digest {digest(made)}")
    if made.downloads:
        notify(f"it uploads the downloads {made.downloads}; compare that with the digest from `download`")
    if made.hops:
        notify(f"{node_counts(made)}; {(expected or estimate(made)).line}")
        if made.surge:
            notify(overview(made)["Surge"])
        for risk in risks(made):
            notify(f"warning: {risk}")
