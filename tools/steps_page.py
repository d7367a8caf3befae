"""Generates docs/reference/steps.md from the code of the steps."""

import inspect
from collections.abc import Iterator
from pathlib import Path

from kubectl_upgrade.cli.commands.explain import kind, values
from kubectl_upgrade.steps import CURRENT_STEPS
from kubectl_upgrade.steps.base import Step
from kubectl_upgrade.steps.traits import actions_run

PUBLISHED = Path(__file__).parents[1] / "docs/reference/steps.md"
_HEAD = """\
# Steps

`make docs` generates this page from the code. `kubectl upgrade-cp explain STEP` prints the same for one step.

A plan contains only these steps and the values in their `with`, never commands. `show --verbose PLAN` prints
which steps run on each node, and with which arguments. `show --text PLAN` also prints the scripts. A step is undone by
`abort`, by a later step of the plan, or by the step itself when it fails. *No* means that its effect remains, and a new
plan continues from there.

| Step | Does | Can it be undone? |
|---|---|---|
"""


def page() -> str:
    """The text of the page."""
    rows = "".join(f"| [{name}](#{name}) | {step.TITLE} | {_undo(step)} |\n" for name, step in CURRENT_STEPS.items())
    return _HEAD + rows + sections(CURRENT_STEPS, "##")


def sections(steps: dict[str, type[Step]], level: str) -> str:
    """A section for each step, under a heading of this level."""
    return "".join(f"\n{part}\n" for name, step in steps.items() for part in _section(name, step, level))


def _undo(step: type[Step]) -> str:
    return "it changes nothing" if step.WAITS else step.UNDO or "no"


def _section(name: str, step: type[Step], level: str) -> Iterator[str]:
    yield f"{level} {name}"
    yield inspect.cleandoc(step.__doc__ or "")
    lines = [f"Kind: {kind(step)}."]
    if actions := actions_run(step):
        lines.append(f"Scripts on the node: {_files('actions', actions)}.")
    if step.READS:
        lines.append(f"Facts that it reads from nodes: {_files('facts', step.READS)}.")
    if step.CHANGES:
        lines.append(f"Changes values that the plan pins: {', '.join(sorted(step.CHANGES))}.")
    yield "\n".join(f"- {line}" for line in lines)
    rows = [f"| `{value.name}` | {value.default} | {value.meaning} |" for value in values(step)]
    if rows:
        yield "\n".join(("| `with` | | Meaning |", "|---|---|---|", *(" ".join(row.split()) for row in rows)))


def _files(directory: str, names: tuple[str, ...]) -> str:
    return ", ".join(f"[{name}](../../kubectl_upgrade/node/{directory}/{name}.sh)" for name in names)


if __name__ == "__main__":
    PUBLISHED.write_text(page())
