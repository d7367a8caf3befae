"""Lists the tests that a run had to skip, for its summary and its report.

These are *trials* of the new version on a copy of the data, *forecasts* of the drains, parts of the test with a real
pod, and *soaks* (waits after the first workers) during which no application ran on those workers.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.steps.forecast import ForecastDrains
from kubectl_upgrade.text.formatting import some_of, visible
from kubectl_upgrade.text.redaction import redacted


@dataclass(frozen=True, slots=True, kw_only=True)
class SkippedTrial:
    """A step that tested nothing, or not everything, for the same reason on these nodes."""

    version: str
    step: str
    nodes: tuple[str, ...]
    reason: str

    def __str__(self) -> str:
        if self.step == "soak":
            return visible(f"the soak of {self.version} on {some_of(self.nodes)} was empty: {self.reason}")
        return visible(f"{self.step} for {self.version} skipped a test on {some_of(self.nodes)}: {self.reason}")


def skipped_trials(reasons: Mapping[str, Sequence[str]]) -> list[SkippedTrial]:
    """Group the nodes that skipped the same step for the same reason. `reasons`: step ID → why it skipped tests."""
    alike: dict[tuple[str, str, str], list[str]] = {}
    for step_id, step_reasons in reasons.items():
        for reason in step_reasons:
            parsed = StepId.parse(step_id)
            alike.setdefault((parsed.hop, parsed.step, redacted(reason)), []).append(parsed.target)
    return [
        SkippedTrial(version=version, step=step, nodes=tuple(dict.fromkeys(nodes)), reason=reason)
        for (version, step, reason), nodes in alike.items()
    ]


def in_rehearsal(skipped: Iterable[SkippedTrial]) -> list[SkippedTrial]:
    """Leave out the forecast: the simulation can never make one, which says nothing about the plan."""
    return [trial for trial in skipped if trial.step != ForecastDrains.NAME]
