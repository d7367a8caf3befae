"""`show DIR`: one screen for all plans, then one review for each group of plans that differ only in names and size."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, NamedTuple

from kubectl_upgrade.cli.terminal.tables import table_lines
from kubectl_upgrade.cli.terminal.wrapping import columns_of, wrap_text
from kubectl_upgrade.cli.waves.counter import Counter
from kubectl_upgrade.cli.waves.directory import Wave, read_wave
from kubectl_upgrade.model.text import escape_for_terminal, several, some_of
from kubectl_upgrade.report.as_json import review_data
from kubectl_upgrade.report.as_markdown import (
    apply_hint,
    change_blocks,
    collapsible_block,
    escape_markdown,
    join_within_limit,
    screen_blocks,
    step_blocks,
    table,
    warning_blocks,
)
from kubectl_upgrade.report.fleet_overview import Shared, shared_findings, shared_warnings
from kubectl_upgrade.report.groups import IGNORED, Group, Groups
from kubectl_upgrade.report.node_changes import node_changes
from kubectl_upgrade.report.review import Review, review
from kubectl_upgrade.report.stage_details import StageReview, stages

if TYPE_CHECKING:
    from kubectl_upgrade.world import Json

_ABOUT = f"The plans of a group are the same except for {IGNORED}."
_GROUP_COLUMNS = ("group", "clusters", "contexts", "plan", "nodes", "differs from group 1 in")
_FINDINGS = "Checks that warn or could not be completed"
_MEMBER_COLUMNS = ("context", "cluster name", "endpoint", "nodes")


class GroupReview(NamedTuple):
    """A group with the review of its first plan."""

    number: int
    group: Group
    screen: Review
    details: list[StageReview]

    @property
    def contexts(self) -> list[str]:
        return [member.context for member in self.group.members]

    @property
    def heading(self) -> str:
        return f"Group {self.number}: {several(len(self.group.members), 'cluster')}"

    @property
    def example(self) -> str:
        return f"The review uses the names and the size of {self.group.members[0].context}."

    @property
    def member_rows(self) -> list[tuple[str, ...]]:
        return [(one.context, one.cluster, one.endpoint, some_of(one.nodes, 2)) for one in self.group.members]

    @property
    def row(self) -> tuple[str, ...]:
        group, plan = self.group, self.group.plan
        way = f"{plan.purpose} {' -> '.join(map(str, plan.version_path))}"
        nodes, differs = group.sizes, ", ".join(group.differs_in) or "-"
        return str(self.number), str(len(group.members)), some_of(self.contexts, 3), way, nodes, differs


def review_wave(directory: Path) -> tuple[Wave, list[GroupReview]]:
    """Read the directory and review each group."""
    groups = Groups()
    wave = read_wave(directory, lambda member, plan, file: groups.add(member.context, plan, file))
    found = groups.largest_first()
    counter = Counter("reviewing groups", len(found))
    reviews = []
    for number, group in enumerate(found, 1):
        reviews.append(GroupReview(number, group, review(group.plan, group.file), list(stages(group.plan))))
        counter.advance()
    return wave, reviews


def _title(wave: Wave, reviews: Sequence[GroupReview]) -> str:
    return f"{several(len(wave.members), 'plan')} in {several(len(reviews), 'group')}"


def _shared(reviews: Sequence[GroupReview]) -> tuple[list[Shared], list[Shared]]:
    """The warnings and the findings of all groups."""
    groups = [(one.screen, one.contexts) for one in reviews]
    return shared_warnings(groups), shared_findings(groups)


def overview_text(wave: Wave, reviews: Sequence[GroupReview]) -> Iterator[str]:
    """The first screen: the digest, each warning once, and a summary of each group."""
    plans, (warnings, findings) = len(wave.members), _shared(reviews)
    yield escape_for_terminal(f"{quote(str(wave.directory))}: {_title(wave, reviews)}")
    yield f"digest {wave.digest}\n"
    for warning in warnings:
        yield from wrap_text("WARNING: ", f"{warning.text}. [{warning.name}]", sys.stdout)
        yield from wrap_text("      in ", warning.where(plans), sys.stdout)
    yield "" if warnings else "No plan has a warning.\n"
    if findings:
        yield f"{_FINDINGS}:"
        for finding in findings:
            yield from wrap_text("  ", f"{finding.name} ({finding.text}) in {finding.where(plans)}", sys.stdout)
        yield ""
    for one in reviews:
        _, _, contexts, way, nodes, differs = one.row
        yield from wrap_text("", f"{one.heading} ({contexts})", sys.stdout)
        yield from wrap_text("  ", f"{way}; {nodes}", sys.stdout)
        if one.group.differs_in:
            yield from wrap_text("  ", f"differs from group 1 in: {differs}", sys.stdout)
    yield ""
    yield from wrap_text("", _ABOUT, sys.stdout)


def members_text(one: GroupReview) -> Iterator[str]:
    """What precedes the review of a group."""
    yield f"\n===== {one.heading} =====\n"
    rows = [[name.upper() for name in _MEMBER_COLUMNS], *one.member_rows]
    yield from map(escape_for_terminal, table_lines(rows, columns_of(sys.stdout)))
    yield f"\n{one.example}\n"


def wave_markdown(wave: Wave, reviews: Sequence[GroupReview], max_bytes: int | None = None) -> str:
    """The review as a pull request comment. The steps come last, because they are the first to be left out."""
    blocks, steps = list(_overview_blocks(wave, reviews)), []
    for one in reviews:
        members = collapsible_block(some_of(one.contexts), [*table(_MEMBER_COLUMNS, one.member_rows), ""])
        heading = [f"## {one.heading}\n", members, f"{escape_markdown(one.example)}\n"]
        blocks.append("\n".join([*heading, *screen_blocks(one.screen)]))
        steps += [f"## Steps of group {one.number}\n", *step_blocks(one.details)]
        steps += change_blocks(node_changes(one.group.plan))
    refused = any(one.screen.refused for one in reviews)
    last = apply_hint("these plans", str(wave.directory), wave.digest, refused=refused)
    return join_within_limit(blocks, steps, last, max_bytes)


def _overview_blocks(wave: Wave, reviews: Sequence[GroupReview]) -> Iterator[str]:
    plans, (warnings, findings) = len(wave.members), _shared(reviews)
    yield f"## {escape_markdown(str(wave.directory))}: {_title(wave, reviews)}\n"
    yield from warning_blocks([f"{one.text}. [{one.name}] In {one.where(plans)}." for one in warnings])
    if not warnings:
        yield "No plan has a warning.\n"
    if findings:
        yield f"**{_FINDINGS}:**\n"
        yield from (f"- {escape_markdown(f'{one.name} ({one.text}) in {one.where(plans)}')}" for one in findings)
        yield ""
    yield from table(_GROUP_COLUMNS, (one.row for one in reviews))
    yield f"\n{_ABOUT}\n"


def wave_review_data(wave: Wave, reviews: Sequence[GroupReview]) -> Json:
    """The review as data. Each group's `review` is what `show` prints for its first plan."""
    groups = [
        {
            "clusters": [member._asdict() for member in one.group.members],
            "differsIn": one.group.differs_in,
            "review": review_data(one.group.plan, one.screen, one.details),
        }
        for one in reviews
    ]
    warnings = [{"name": one.name, "message": one.text, "contexts": one.contexts} for one in _shared(reviews)[0]]
    return {"digest": wave.digest, "plans": len(wave.members), "warnings": warnings, "groups": groups}
