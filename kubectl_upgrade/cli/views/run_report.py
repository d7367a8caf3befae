"""The report of a run in the format that the user has asked for."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Literal

from kubectl_upgrade.model.errors import UsageError

if TYPE_CHECKING:
    from kubectl_upgrade.world import Json


Form = Literal["markdown", "html", "json", "yaml"]


def format_report(run: str, entries: Sequence[Json], form: Form, *, rehearsal: bool = False) -> str:
    """The report in the requested format. Raises UsageError if the run was killed before it wrote its plan."""
    from kubectl_upgrade.report.formats.as_html import html_of
    from kubectl_upgrade.report.formats.as_json import json_of, yaml_of
    from kubectl_upgrade.report.formats.as_markdown import markdown_of
    from kubectl_upgrade.report.run_report import run_report_of
    from kubectl_upgrade.report.skipped_trials import in_rehearsal

    run_report = run_report_of(run, entries)
    if run_report is None:
        raise UsageError(
            f"run {run[:8]} has no report, because it was killed before it started", fix="see `kubectl upgrade-cp runs`"
        )
    run_report.rehearsal = rehearsal
    if rehearsal:
        run_report.skipped = in_rehearsal(run_report.skipped)
    return {"markdown": markdown_of, "html": html_of, "json": json_of, "yaml": yaml_of}[form](run_report)
