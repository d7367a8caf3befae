"""`show DIR`: one review for each group of plans that differ only in names."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, NamedTuple

from kubectl_upgrade.cli.terminal.output import table_lines, wrapped
from kubectl_upgrade.cli.waves.counter import Counter
from kubectl_upgrade.cli.waves.directory import Wave, read_wave
from kubectl_upgrade.model.text import escape_for_terminal, several, some_of
from kubectl_upgrade.report.as_json import review_data
from kubectl_upgrade.report.as_markdown import apply_hint, plain, review_lines, table
from kubectl_upgrade.report.groups import IGNORED, Group, Groups
from kubectl_upgrade.report.review import Review, review
from kubectl_upgrade.report.stage_details import StageReview, stages

if TYPE_CHECKING:
    from kubectl_upgrade.world import Json

_ABOUT = f"The plans of a group are the same except for {IGNORED}."
_GROUP_COLUMNS = ("group", "clusters", "plan", "nodes", "warnings", "differs from group 1 in")
_MEMBER_COLUMNS = ("context", "cluster name", "endpoint", "nodes")


class GroupReview(NamedTuple):
    """A group with the review of its first plan."""

    number: int
    group: Group
    screen: Review
    details: list[StageReview]

    @property
    def heading(self) -> str:
        return f"Group {self.number}: {several(len(self.group.members), 'cluster')}"

    @property
    def example(self) -> str:
        return f"The review uses the names of {self.group.members[0].context}."

    @property
    def member_rows(self) -> list[tuple[str, ...]]:
        return [(one.context, one.cluster, one.endpoint, some_of(one.nodes)) for one in self.group.members]

    @property
    def row(self) -> tuple[str, ...]:
        group, plan = self.group, self.group.plan
        way = f"{plan.purpose} {' -> '.join(map(str, plan.version_path))}"
        nodes, differs = self.screen.summary["Nodes"].partition(";")[0], ", ".join(group.differs_in) or "-"
        return str(self.number), str(len(group.members)), way, nodes, str(len(self.screen.warnings)), differs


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


def overview_text(wave: Wave, reviews: Sequence[GroupReview]) -> Iterator[str]:
    """The digest, and one row for each group."""
    yield escape_for_terminal(f"{quote(str(wave.directory))}: {_title(wave, reviews)}")
    yield f"digest {wave.digest}\n"
    yield from table_lines([[name.upper() for name in _GROUP_COLUMNS], *(one.row for one in reviews)])
    yield ""
    yield from wrapped("", _ABOUT, sys.stdout)


def members_text(one: GroupReview) -> Iterator[str]:
    """What precedes the review of a group."""
    yield f"\n===== {one.heading} =====\n"
    yield from map(escape_for_terminal, table_lines([[name.upper() for name in _MEMBER_COLUMNS], *one.member_rows]))
    yield f"\n{one.example}\n"


def wave_markdown(wave: Wave, reviews: Sequence[GroupReview]) -> Iterator[str]:
    """The review as a pull request comment."""
    yield f"## {_title(wave, reviews)}\n"
    yield from table(_GROUP_COLUMNS, (one.row for one in reviews))
    yield f"\n{_ABOUT}\n"
    for one in reviews:
        yield f"## {one.heading}\n"
        yield f"<details><summary>{plain(some_of([member.context for member in one.group.members]))}</summary>\n"
        yield from table(_MEMBER_COLUMNS, one.member_rows)
        yield f"\n</details>\n\n{plain(one.example)}\n"
        yield from review_lines(one.screen, one.details)
    yield apply_hint("these plans", str(wave.directory), wave.digest)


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
    return {"digest": wave.digest, "plans": len(wave.members), "groups": groups}
