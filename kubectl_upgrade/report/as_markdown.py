"""Reports and reviews as Markdown. Untrusted text can add no links, no mentions, and no formatting except code."""

import html
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import accumulate

from kubectl_upgrade import full_version
from kubectl_upgrade.differences.summary import Differences
from kubectl_upgrade.model.apply_command import ApplyCommand
from kubectl_upgrade.model.text import duration, escape_for_terminal, several, some_of
from kubectl_upgrade.report.differences import ABOUT, notes, title
from kubectl_upgrade.report.node_changes import LEGEND, NodeChanges, change_lines
from kubectl_upgrade.report.operating_system import NODE_COLUMNS, PACKAGE_COLUMNS, node_rows, packages
from kubectl_upgrade.report.review import DEPARTURES, FINDINGS, Review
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
from kubectl_upgrade.report.stage_details import StageReview
from kubectl_upgrade.report.times import TIMES_TITLE

# shown as code: what is in backticks, and what GitHub would turn into a link. A `|` would end a table's cell
_CODE = re.compile(r"(?<!`)`([^`|]+)`(?!`)|((?:(?:https?|ftp)://|www\.)(?:[^\s`|]*[^\s`|.,;:)])?)", re.IGNORECASE)
# characters with a meaning in GitHub's Markdown: anywhere, at the edge of a word, in a reference, or at the start
_SPECIAL = re.compile(r"[\\`*\[\]<#|~$]|(?<![^\W_])_|_(?![^\W_])|&(?=#?\w+;)|^[-+>=]")
_LIST_NUMBER = re.compile(r"^(\d+)(?=[.)]( |$))")
# a word joiner after it keeps `@name` and `org/repo#1` from being a mention, and an email address from being a link
_MENTIONS = re.compile(r"(@(?=\S)|#(?=\w))")
_SHORTENED = "**This review was shortened.** `kubectl upgrade-cp show` prints all of it."


def escape_markdown(text: str) -> str:
    """Escape a text for a paragraph or a table's cell."""
    line, escaped, position = " ".join(escape_for_terminal(text).split()), "", 0
    for code in _CODE.finditer(line):
        escaped += f"{_escape_prose(line[position : code.start()])}`{code[1] or code[2]}`"
        position = code.end()
    return _LIST_NUMBER.sub(r"\1\\", escaped + _escape_prose(line[position:]))


def _escape_prose(text: str) -> str:
    return _SPECIAL.sub(r"\\\g<0>", _without_mentions(text))


def _without_mentions(text: str) -> str:
    return _MENTIONS.sub("\\1\u2060", text.replace(" -> ", " → "))


def block(text: str, language: str = "text") -> str:
    """Put a text into a code block that it cannot close."""
    longest = max((len(ticks) for ticks in re.findall(r"`+", text)), default=0)
    fence = "`" * max(3, longest + 1)
    return f"{fence}{language}\n{escape_for_terminal(text)}\n{fence}"


def table(names: Sequence[str], rows: Iterable[Sequence[str]]) -> Iterator[str]:
    """A table whose cells are escaped."""
    yield f"| {' | '.join(names)} |"
    yield f"|{' --- |' * len(names)}"
    for row in rows:
        yield f"| {' | '.join(map(escape_markdown, row))} |"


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


def review_markdown(
    review: Review,
    stages: Iterable[StageReview],
    file: str,
    max_bytes: int | None = None,
    changes: Iterable[NodeChanges] = (),
) -> str:
    """The review of a plan as a pull request comment. The steps are collapsed."""
    last = apply_hint("this plan", file, review.digest, refused=review.refused)
    return join_within_limit(
        list(screen_blocks(review)), [*step_blocks(stages), *change_blocks(changes)], last, max_bytes
    )


def join_within_limit(blocks: Sequence[str], details: Sequence[str], last: str, max_bytes: int | None) -> str:
    """Join the parts of a review. If that is too long, leave out the details, and then blocks from the end.

    Each block must be complete by itself, so that what follows it cannot end up in a code block or a closed `details`.
    """
    whole = "\n".join([*blocks, *details, last]) + "\n"
    if max_bytes is None or len(whole.encode()) <= max_bytes:
        return whole
    end = f"\n{_SHORTENED}\n\n{last}\n"
    end = end if len(end.encode()) <= max_bytes // 2 else f"\n{_SHORTENED}\n"
    sizes = accumulate(len(text.encode()) + 1 for text in blocks)
    kept = (text for text, size in zip(blocks, sizes, strict=True) if size + len(end.encode()) <= max_bytes)
    return "".join(f"{text}\n" for text in kept) + end


def apply_hint(what: str, path: str, digest: str, *, refused: bool) -> str:
    """The command that applies what was reviewed. The path is untrusted: the plan's author may have chosen it."""
    if refused:
        return "**Not ready to run:** see the warnings for what `apply` refuses."
    file = escape_for_terminal(path.replace("`", "").replace("\n", " "))
    return f"To run exactly {what}: `{ApplyCommand(file=file, digest=digest)}`"


def warning_blocks(warnings: Sequence[str]) -> Iterator[str]:
    """An alert with these warnings; nothing if there are none."""
    if warnings:
        yield from ("> [!WARNING]", *(f"> - {escape_markdown(warning)}" for warning in warnings), "")


def collapsible_block(summary: str, lines: Iterable[str]) -> str:
    """A block that shows only its summary until it is opened. `lines` are Markdown; `summary` is any text."""
    text = html.escape(_without_mentions(" ".join(escape_for_terminal(summary).split())), quote=False)
    return "\n".join([f"<details><summary>{text}</summary>\n", *lines, "</details>\n"])


def screen_blocks(review: Review) -> Iterator[str]:
    """The first screen of one plan."""
    yield f"### {escape_markdown(review.title)}\n"
    yield from warning_blocks([*map(str, review.warnings)])
    yield from table(("Summary", ""), review.summary.items())
    yield f"\n**{DEPARTURES}:**{'' if review.departures else ' none'}\n"
    if review.departures:
        yield block("\n".join(map(str, review.departures)), "diff") + "\n"
    if review.findings:
        yield f"**{FINDINGS}:**\n"
        rows = (
            (finding.result, finding.check, some_of(nodes), finding.message, finding.fix)
            for finding, nodes in review.findings
        )
        yield from table(("result", "check", "nodes", "finding", "what to do"), rows)
        yield from ("\n" + block("\n".join(finding.diff)) for finding, _ in review.findings if finding.diff)
        yield ""


def step_blocks(stages: Iterable[StageReview]) -> Iterator[str]:
    """The steps of each stage, collapsed."""
    for stage in stages:
        first, *more = stage.about or ("as above",)
        lines = [f"{escape_markdown(line)}\n" for line in more]
        for steps, names in stage.parts:
            rows = ((step.step, step.title, step.arguments) for step in steps)
            lines += [
                f"**{escape_markdown(some_of(names, 20))}**\n",
                *table(("step", "what it does", "arguments"), rows),
                "",
            ]
        yield collapsible_block(f"{stage.name}: {first}", lines)


def change_blocks(changes: Iterable[NodeChanges]) -> Iterator[str]:
    """What changes on each kind of node, collapsed."""
    for node_changes in changes:
        lines = (f"NODE is the node's name, {LEGEND}\n", block("\n".join(change_lines(node_changes))), "")
        yield collapsible_block(node_changes.title, lines)


def _stages(report: RunReport) -> Iterator[tuple[str, ...]]:
    for stage in report.stages:
        yield stage.stage, str(stage.done), str(stage.planned), format_time(stage.began)
