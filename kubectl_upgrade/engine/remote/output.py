"""The output of an action or hook: forwarded line by line, and kept for error messages."""

import re
from collections.abc import Callable
from dataclasses import dataclass, field

from kubectl_upgrade.engine.run_state.events import Note, StepSays, Watch
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.planfile.ids import StepId
from kubectl_upgrade.text.formatting import visible

_COLOUR = re.compile(r"\x1b\[[0-9;]*m")
_LAST_LINES = 20


def report_line(watch: Watch, step_id: StepId, line: str) -> None:
    """Pass on a line of a step's output. A warning is shown even without --verbose."""
    warning = Tag.WARNING.text(line)
    watch(StepSays(step_id, line) if warning is None else Note(f"{step_id.target}: {warning}"))


@dataclass(slots=True)
class Printed:
    """Collects output. `progress` gets each line."""

    progress: Callable[[str], None]
    lines: list[str] = field(default_factory=list)
    documents: list[str] = field(default_factory=list)
    """lines with the tag DOCUMENT, which are neither forwarded nor part of `text`"""

    def add(self, output: str) -> None:
        """Add output that consists of whole lines."""
        for raw in output.splitlines():
            if Tag.DOCUMENT.text(raw) is not None:
                self.documents.append(raw)
                continue
            # remove kubeadm's colours, and escape anything else that could control the operator's terminal
            line = visible(_COLOUR.sub("", raw))
            self.lines.append(line)
            if Tag.HEALTH.text(line) is None:
                self.progress(line)

    @property
    def text(self) -> str:
        return "\n".join(self.lines)

    @property
    def tail(self) -> str:
        """The last lines, indented for a message. FailureCauses summarizes those with the tag HEALTH."""
        lines = [line for line in self.lines if Tag.HEALTH.text(line) is None]
        return "\n".join(f"    {line}" for line in lines[-_LAST_LINES:]) or "    (no output)"
