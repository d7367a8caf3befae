"""`show DIR`: one screen for all plans, then one review for each group of plans that differ only in names and size.

A *wave* is such a directory, with one plan for each cluster.
"""

import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, NamedTuple

from kubectl_upgrade.cli.terminal.tables import table_lines
from kubectl_upgrade.cli.terminal.wrapping import columns_of, wrap_text
from kubectl_upgrade.cli.waves.counter import Counter
from kubectl_upgrade.cli.waves.directory import Wave, read_wave
from kubectl_upgrade.review.as_json import review_data
from kubectl_upgrade.review.as_markdown import (
    apply_hint,
    change_blocks,
    join_within_limit,
    screen_blocks,
    step_blocks,
    warning_blocks,
)
from kubectl_upgrade.review.first_screen import Review, review
from kubectl_upgrade.review.fleet.groups import IGNORED, Group, Groups
from kubectl_upgrade.review.fleet.overview import Shared, shared_findings, shared_warnings
from kubectl_upgrade.review.node_changes import node_changes
from kubectl_upgrade.review.stage_details import StageReview, stages
from kubectl_upgrade.text.formatting import escape_for_terminal, several, some_of
from kubectl_upgrade.text.markdown import collapsible_block, escape_markdown, table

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
        return [
            (member.context, member.cluster, member.endpoint, some_of(member.nodes, 2)) for member in self.group.members
        ]

    @property
    def row(self) -> tuple[str, ...]:
        """The group's cells for _GROUP_COLUMNS."""
        group, plan = self.group, self.group.plan
        way = f"{plan.purpose} {' -> '.join(map(str, plan.version_path))}"
        nodes, differs = group.sizes, ", ".join(group.differs_in) or "-"
        return str(self.number), str(len(group.members)), some_of(self.contexts, 3), way, nodes, differs


def review_wave(directory: Path) -> tuple[Wave, list[GroupReview]]:
    """Read the directory and review each group."""
    groups = Groups()
    wave = read_wave(directory, lambda member, plan, file: groups.add(member.context, plan, file))
    sorted_groups = groups.largest_first()
    counter = Counter("reviewing groups", len(sorted_groups))
    reviews = []
    for number, group in enumerate(sorted_groups, 1):
        reviews.append(GroupReview(number, group, review(group.plan, group.file), list(stages(group.plan))))
        counter.advance()
    return wave, reviews


def _title(wave: Wave, reviews: Sequence[GroupReview]) -> str:
    return f"{several(len(wave.members), 'plan')} in {several(len(reviews), 'group')}"


def _shared(reviews: Sequence[GroupReview]) -> tuple[list[Shared], list[Shared]]:
    """The warnings and the findings of all groups."""
    groups = [(reviewed.screen, reviewed.contexts) for reviewed in reviews]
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
    for reviewed in reviews:
        _, _, contexts, way, nodes, differs = reviewed.row
        yield from wrap_text("", f"{reviewed.heading} ({contexts})", sys.stdout)
        yield from wrap_text("  ", f"{way}; {nodes}", sys.stdout)
        if reviewed.group.differs_in:
            yield from wrap_text("  ", f"differs from group 1 in: {differs}", sys.stdout)
    yield ""
    yield from wrap_text("", _ABOUT, sys.stdout)


def members_text(reviewed: GroupReview) -> Iterator[str]:
    """What precedes the review of a group."""
    yield f"\n===== {reviewed.heading} =====\n"
    rows = [[name.upper() for name in _MEMBER_COLUMNS], *reviewed.member_rows]
    yield from map(escape_for_terminal, table_lines(rows, columns_of(sys.stdout)))
    yield f"\n{reviewed.example}\n"


def wave_markdown(wave: Wave, reviews: Sequence[GroupReview], max_bytes: int | None = None) -> str:
    """The review as a pull request comment. The steps come last, because they are the first to be left out."""
    blocks, steps = list(_overview_blocks(wave, reviews)), []
    for reviewed in reviews:
        members = collapsible_block(some_of(reviewed.contexts), [*table(_MEMBER_COLUMNS, reviewed.member_rows), ""])
        heading = [f"## {reviewed.heading}\n", members, f"{escape_markdown(reviewed.example)}\n"]
        blocks.append("\n".join([*heading, *screen_blocks(reviewed.screen)]))
        steps += [f"## Steps of group {reviewed.number}\n", *step_blocks(reviewed.details)]
        steps += change_blocks(node_changes(reviewed.group.plan))
    refused = any(reviewed.screen.refused for reviewed in reviews)
    last = apply_hint("these plans", str(wave.directory), wave.digest, refused=refused)
    return join_within_limit(blocks, steps, last, max_bytes)


def _overview_blocks(wave: Wave, reviews: Sequence[GroupReview]) -> Iterator[str]:
    plans, (warnings, findings) = len(wave.members), _shared(reviews)
    yield f"## {escape_markdown(str(wave.directory))}: {_title(wave, reviews)}\n"
    yield from warning_blocks([f"{warning.text}. [{warning.name}] In {warning.where(plans)}." for warning in warnings])
    if not warnings:
        yield "No plan has a warning.\n"
    if findings:
        yield f"**{_FINDINGS}:**\n"
        yield from (
            f"- {escape_markdown(f'{finding.name} ({finding.text}) in {finding.where(plans)}')}" for finding in findings
        )
        yield ""
    yield from table(_GROUP_COLUMNS, (reviewed.row for reviewed in reviews))
    yield f"\n{_ABOUT}\n"


def wave_review_data(wave: Wave, reviews: Sequence[GroupReview]) -> Json:
    """The review as data. Each group's `review` is what `show` prints for its first plan."""
    groups = [
        {
            "clusters": [member._asdict() for member in reviewed.group.members],
            "differsIn": reviewed.group.differs_in,
            "review": review_data(reviewed.group.plan, reviewed.screen, reviewed.details),
        }
        for reviewed in reviews
    ]
    warnings = [
        {"name": warning.name, "message": warning.text, "contexts": warning.contexts} for warning in _shared(reviews)[0]
    ]
    return {"digest": wave.digest, "plans": len(wave.members), "warnings": warnings, "groups": groups}
