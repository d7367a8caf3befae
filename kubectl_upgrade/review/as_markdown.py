"""The review of a plan as Markdown, for a comment on a pull request."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate

from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.review.first_screen import DEPARTURES, FINDINGS, Review
from kubectl_upgrade.review.node_changes import LEGEND, NodeChanges, change_lines
from kubectl_upgrade.review.stage_details import StageReview
from kubectl_upgrade.text.formatting import escape_for_terminal, some_of
from kubectl_upgrade.text.markdown import block, collapsible_block, escape_markdown, table

_SHORTENED = "**This review was shortened.** `kubectl upgrade-cp show` prints all of it."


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
