"""The review of a plan as text for a terminal."""

import sys
from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING, TextIO

from kubectl_upgrade.cli.terminal.findings import finding_lines
from kubectl_upgrade.cli.terminal.wrapping import wrap_text

if TYPE_CHECKING:
    from kubectl_upgrade.review.first_screen import Review
    from kubectl_upgrade.review.stage_details import StageReview

_STEPS = (
    "Steps (`explain STEP` describes each one, --node NODE lists what they change, and --text prints their scripts):"
)
_STAGES = "Stages (--verbose lists their steps, and the notes of the checks):"


def review_text(screen: Review, details: list[StageReview], *, verbose: bool, scripts: bool = False) -> str:
    """The review for stdout. `scripts`: also name the script of each step, with its arguments."""
    if not verbose:
        screen = replace(screen, findings=[(text, nodes) for text, nodes in screen.findings if text.result != "info"])
    lines = list(first_screen(screen, sys.stdout))
    if details:
        lines += ["", *wrap_text("", _STEPS if verbose else _STAGES, sys.stdout)]
    width = max((len(stage.name) for stage in details), default=0)
    for stage in details:
        if verbose:
            lines += _stage(stage, scripts=scripts)
        else:
            lines += wrap_text(f"  {stage.name:<{width}}  ", stage.summary, sys.stdout)
    return "\n".join(lines)


def first_screen(screen: Review, stream: TextIO) -> Iterator[str]:
    """The review without the steps, as lines for this stream."""
    from kubectl_upgrade.review.first_screen import DEPARTURES, FINDINGS

    yield from wrap_text("", screen.title, stream)
    yield f"digest {screen.digest}"
    yield ""
    for warning in screen.warnings:
        yield from wrap_text("WARNING: ", str(warning), stream)
    if screen.warnings:
        yield ""
    width = max(map(len, screen.summary))
    for label, text in screen.summary.items():
        yield from wrap_text(f"{label:<{width}}  ", text, stream)
    yield f"\n{DEPARTURES}:{'' if screen.departures else ' none'}"
    for departure in screen.departures:
        sign, _, text = str(departure).partition(" ")
        yield from wrap_text(f"  {sign} ", text, stream)
    if screen.findings:
        yield f"\n{FINDINGS}:"
        yield from finding_lines(screen.findings, "", stream, worst_last=False)


def _stage(stage: StageReview, *, scripts: bool) -> Iterator[str]:
    out = sys.stdout
    yield f"\n{stage.name}"
    for line in stage.about:
        yield from wrap_text("  # ", line, out)
    for steps, names in stage.parts:
        yield from wrap_text("  ", ", ".join(names), out)
        for step in steps:
            arguments = f" ({step.arguments})" if step.arguments else ""
            yield from wrap_text("    - ", f"{step.step}: {step.title}{arguments}", out)
            if step.action and scripts:
                yield from wrap_text("      script: ", step.action, out)
