"""The sections of a result about the data that workloads have lost, and about images that have changed."""

from dataclasses import dataclass, field

from kubectl_upgrade.engine.run_state.history import JournalState, non_disruptive_stages
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.lost_data import LostData
from kubectl_upgrade.planfile.ids import TargetId
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.steps.draining.drain import DrainNode
from kubectl_upgrade.text.formatting import some_of, visible

LOST_DATA = "Lost local data"
# `sha256:` and the 12 digits that container tools print
_SHORT_DIGEST = 19
# a run's epoch after its first takeover: it starts at 1, and rises whenever another client takes the run over
_FIRST_TAKEOVER = 2


@dataclass(frozen=True, slots=True)
class RunLosses:
    """What a run has cost its workloads, apart from time."""

    data: list[LostData] = field(default_factory=list)
    before_takeover: list[str] = field(default_factory=list)
    """what the plan accepts or expects to lose, if another client's journal has the earlier drains"""
    changed_images: list[journal_event.ChangedImage] = field(default_factory=list)


def losses_of(plan: Plan, past: JournalState) -> RunLosses:
    """Return the losses in this client's journal, and those that may have happened before it took the run over."""
    data, expected = list(past.losses), plan.applications and plan.applications.data
    named = set(plan.may_lose)
    if expected:
        named.update(expected.accepted, expected.scratch)
    earlier = sorted(named - {lost.name for lost in data}) if _may_lack_drains(plan, past) else []
    return RunLosses(data, earlier, past.losses.changed_images)


def _may_lack_drains(plan: Plan, past: JournalState) -> bool:
    """Whether another client may have evicted pods. One that has only prepared the nodes has not."""
    if not (past.shared and (plan.steps_of(DrainNode) or plan.managed)):
        return False
    by_others = {TargetId.parse(target).stage_id for target in past.targets_done - past.targets_begun}
    # after several takeovers, another client may have continued with a node that this journal has
    return bool(past.adopted or by_others - non_disruptive_stages(plan)) or past.epoch > _FIRST_TAKEOVER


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
