"""The sections of a result about the data that workloads have lost, and about images that have changed."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from kubectl_upgrade.model import journal_event
from kubectl_upgrade.model.lost_data import LostData
from kubectl_upgrade.model.text import some_of, visible
from kubectl_upgrade.planfile.plan import Plan

if TYPE_CHECKING:
    from kubectl_upgrade.engine.run_state.history import JournalState

LOST_DATA = "Lost local data"
# `sha256:` and the 12 digits that container tools print
_SHORT_DIGEST = 19


@dataclass(frozen=True, slots=True)
class RunLosses:
    """What a run has cost its workloads, apart from time."""

    data: list[LostData] = field(default_factory=list)
    before_takeover: list[str] = field(default_factory=list)
    """what the plan accepts or expects to lose, if another client's journal has the earlier drains"""
    changed_images: list[journal_event.ChangedImage] = field(default_factory=list)


def losses_of(plan: Plan, past: JournalState) -> RunLosses:
    """According to this client's journal."""
    data, expected = list(past.losses), plan.applications and plan.applications.data
    named = set(plan.may_lose)
    if expected:
        named.update(expected.accepted, expected.scratch)
    earlier = sorted(named - {lost.name for lost in data}) if past.shared else []
    return RunLosses(data, earlier, past.losses.changed_images)


def loss_sections(losses: RunLosses) -> dict[str, list[str]]:
    """Lines under their headings."""
    state, scratch = list[str](), dict[str, list[str]]()
    for data in losses.data:
        if data.state:
            state.append(_line(data))
        else:
            scratch.setdefault(data.workload, []).append(data.volume)
    sections = {
        LOST_DATA: state,
        "Lost scratch space": [f"{workload}: {', '.join(volumes)}" for workload, volumes in scratch.items()],
        "May have lost local data before the takeover": losses.before_takeover,
        "Came back with another image under the same tag": [*map(_image_line, losses.changed_images)],
    }
    return {heading: [*map(visible, lines)] for heading, lines in sections.items() if lines}


def _line(data: LostData) -> str:
    if not data.nodes:
        return f"{data.workload}: its {data.volume} is gone if it was on a replaced Machine"
    how = "was deleted on" if data.deleted else "stayed behind on"
    return f"{data.workload}: its {data.volume} {how} {some_of(data.nodes)}"


def _image_line(image: journal_event.ChangedImage) -> str:
    before, after = image["before"][:_SHORT_DIGEST], image["after"][:_SHORT_DIGEST]
    return f"{image['workload']}: {image['tag']} was {before}, and is {after}"
