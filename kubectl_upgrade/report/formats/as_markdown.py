"""The report of a run as Markdown."""

from collections.abc import Iterator, Mapping, Sequence

from kubectl_upgrade import full_version
from kubectl_upgrade.differences.summary import Differences
from kubectl_upgrade.report.differences import ABOUT, notes, title
from kubectl_upgrade.report.operating_system import NODE_COLUMNS, PACKAGE_COLUMNS, node_rows, packages
from kubectl_upgrade.report.run_report import RunReport
from kubectl_upgrade.report.run_summary import (
    CHANGES_TITLE,
    IMPACT_TITLE,
    NODE_TIME_COLUMNS,
    REHEARSAL,
    UNFOLDED_NODES,
    change_sections,
    describe_start,
    format_time,
    headline,
    how_apply_ended,
    impact_sections,
    needing_attention,
    node_times,
    record_lines,
)
from kubectl_upgrade.report.times import TIMES_TITLE
from kubectl_upgrade.text.formatting import duration, several
from kubectl_upgrade.text.markdown import block, collapsible_block, escape_markdown, table


def markdown_of(report: RunReport) -> str:
    """The report of a run as Markdown."""
    return "\n".join(_lines(report)) + f"\n\nReport written by upgrade-cp {full_version()}\n"


def _sections(heading: str, sections: Mapping[str, Sequence[str]]) -> Iterator[str]:
    yield f"\n## {heading}\n"
    for name, lines in sections.items():
        if len(lines) == 1:
            yield f"- {escape_markdown(f'{name}: {lines[0]}')}"
        else:
            yield f"- {escape_markdown(name)}:"
            yield from (f"    - {escape_markdown(line)}" for line in lines)


def _attention(report: RunReport) -> Iterator[str]:
    targets = needing_attention(report)
    if targets or report.skipped:
        yield "\n## Needs attention\n"
    for target in targets:
        yield f"- **{escape_markdown(target.name)} {target.result}**: {escape_markdown(target.why)}"
    yield from (f"- **Warning**: {escape_markdown(str(skipped))}" for skipped in report.skipped)


def _node_table(names: Sequence[str], rows: Sequence[Sequence[str]]) -> Iterator[str]:
    if len(rows) > UNFOLDED_NODES:
        yield collapsible_block(several(len(rows), "row"), [*table(names, rows), ""])
    else:
        yield from table(names, rows)


def _lines(report: RunReport) -> Iterator[str]:
    done, planned = report.nodes
    yield f"# {escape_markdown(headline(report))}"
    yield ""
    if report.rehearsal:
        yield f"**{REHEARSAL}**\n"
    yield f"- {' to '.join(map(str, report.plan.version_path))}, run `{report.run[:8]}`, plan `{report.digest}`"
    yield f"- {done} of {planned} nodes done, run time {duration(report.seconds)}"
    yield from _sections(CHANGES_TITLE, change_sections(report))
    yield from _sections(IMPACT_TITLE, impact_sections(report))
    yield from _attention(report)
    yield "\n## Applies"
    for apply in report.applies:
        took = duration((apply.ended - apply.began).total_seconds())
        yield f"\n{escape_markdown(describe_start(apply))}, {took}: {how_apply_ended(report, apply)}"
        if apply.message:
            yield f"\n{block(apply.message)}"
        if apply.fix:
            yield f"\nNext:\n\n{block(apply.fix)}"
    yield "\n## Audit record\n"
    yield from (f"- {name.lower()}: {escape_markdown(text)}" for name, text in record_lines(report))
    if os_rows := node_rows(report):
        yield "\n## Operating system\n"
        yield from _node_table(NODE_COLUMNS, os_rows)
        for names, updates in packages(report):
            summary = f"{names}: {several(len(updates), 'package')}"
            yield "\n" + collapsible_block(summary, [*table(PACKAGE_COLUMNS, updates), ""])
    yield "\n## Stages\n"
    yield from table(("stage", "done", "planned", "started"), _stages(report))
    yield f"\n## {TIMES_TITLE}\n"
    yield from _node_table(NODE_TIME_COLUMNS, node_times(report))
    yield from _differences(report.differences)


def _differences(differences: Differences) -> Iterator[str]:
    if differences:
        yield "\n## Differences\n"
        if differences.changed:
            yield f"{escape_markdown(ABOUT)}\n"
        for document in differences.changed:
            yield collapsible_block(title(document, differences), [block("\n".join(document.lines), "diff") + "\n"])
        yield from (f"- {escape_markdown(note)}" for note in notes(differences))


def _stages(report: RunReport) -> Iterator[tuple[str, ...]]:
    for stage in report.stages:
        yield stage.stage, str(stage.done), str(stage.planned), format_time(stage.began)
