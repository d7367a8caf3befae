"""Suggests how to continue an upgrade whose plan file is lost, or no longer fits the cluster."""

from dataclasses import replace

from kubectl_upgrade.advice.apply_command import ApplyCommand
from kubectl_upgrade.model.versions import Version

_INDENT = "\n      "


def commands_to_continue(run: str, command: ApplyCommand) -> str:
    """The commands that continue a run whose plan this machine has recorded, each on its own line.

    They use a new file, so that they overwrite nothing.
    """
    file = f"run-{run[:8]}.yaml"
    apply = replace(command, file=file)
    return f"{_INDENT}kubectl upgrade-cp runs plan {run[:8]} > {file}{_INDENT}{apply}"


def where_the_plan_is(run: str) -> str:
    """For a run whose plan this machine has not recorded."""
    return f"`kubectl upgrade-cp runs plan {run[:8]}` prints its plan on the machine that started it"


def plan_command(to: Version | str) -> str:
    """For an upgrade whose plan is not at hand. planner/plan_again.py has the command for one that is."""
    return f"`kubectl upgrade-cp plan --to {to} -o FILE`, with the policy file and the flags of the upgrade"
