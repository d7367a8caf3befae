"""The steps of a stored run that failed last, with their saved output."""

import re
from dataclasses import dataclass
from pathlib import Path

from kubectl_upgrade.engine.remote.actions import unit_stem
from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.journal_entry import decode_entries
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.text.redaction import redacted
from kubectl_upgrade.world.state.stored_runs import StoredRun

# how the error of an action or a hook introduces the end of its output
_QUOTES_OUTPUT = re.compile(r"Last (lines of its )?output:")


@dataclass(frozen=True, slots=True, kw_only=True)
class FailedStep:
    """One failure of a step."""

    step: str
    at: str
    error: str
    output: str | None
    """None if this machine does not have it"""
    why_no_output: str = ""


def failed_steps(run: StoredRun) -> list[FailedStep]:
    """The failures of the last apply in which a step failed. Several workers can fail at once."""
    failures: list[tuple[str, journal_event.StepFailed]] = []
    is_new_apply = False
    for at, event in decode_entries(run.entries):
        if isinstance(event, journal_event.ApplyBegins):
            is_new_apply = True
        elif isinstance(event, journal_event.StepFailed):
            if is_new_apply:
                failures.clear()
            failures.append((at, event))
            is_new_apply = False
    return [_failed_step(run, at, event) for at, event in failures]


def last_error(run: StoredRun) -> str:
    """The message with which the last apply has stopped; empty if it has not."""
    for _, event in decode_entries(reversed(run.entries)):
        if isinstance(event, journal_event.ApplyEnds):
            return redacted(event.message)
        if isinstance(event, journal_event.ApplyBegins):
            break
    return ""


def _failed_step(run: StoredRun, at: str, event: journal_event.StepFailed) -> FailedStep:
    step, error = StepId.parse(event.subject), redacted(event.message)
    if event.output is None and not _QUOTES_OUTPUT.search(error):
        why = "This step has no output other than the error above."
        return FailedStep(step=str(step), at=at, error=error, output=None, why_no_output=why)
    file = run.folder / Path(event.output or step.output_file).name
    try:
        return FailedStep(step=str(step), at=at, error=error, output=file.read_text(errors="replace"))
    except OSError as failure:
        why = f"The output cannot be read from {file}: {failure.strerror}."
    if event.output is None:
        why = "The output was not saved on this machine."
    if run.resumable and "your hook" not in error.partition("\n")[0]:
        why += f" It is on {step.target}, in /var/lib/upgrade-cp/units/{unit_stem(run.run, step)}-*/output"
    return FailedStep(step=str(step), at=at, error=error, output=None, why_no_output=why)
