"""Flags for the operator's hooks, and what is printed about them."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from kubectl_upgrade.cli.connecting.connection import hooks_directory
from kubectl_upgrade.cli.help_topics import Topic
from kubectl_upgrade.cli.settings import Settings, config_path
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.model.names import AFTER_APPLY
from kubectl_upgrade.text.formatting import escape_for_terminal

if TYPE_CHECKING:
    from kubectl_upgrade.planfile.plan import Plan
    from kubectl_upgrade.world.hooks.directory import HooksDirectory

NoHooks = Annotated[bool, Topic.DRAINS.flag("--no-hooks", help="Do not run your hooks.")]


def warn_about_misnamed_hooks(flag: Path | None) -> None:
    """Name the files that the operator probably expects to run, such as `before-drain.sh`. `flag`: --hooks."""
    from kubectl_upgrade.steps.hooks import MOMENTS

    names = (*(moment.NAME for moment in MOMENTS), AFTER_APPLY)
    for path, name in hooks_directory(Settings(config_path()), flag).misnamed(names):
        notify(f"warning: {path} is not run as a hook; if it should be, rename it to {name} and create the plan again")


def print_hooks(plan: Plan, hooks: Mapping[str, str] | None) -> None:
    """Print which hooks a new plan runs, or that it runs none of the existing ones.

    `hooks`: the hooks that were found on this machine; empty or None if there are none to mention.
    """
    if plan.hooks:
        where = "; those around a drain do not run on nodes that are not drained" if plan.undrained else ""
        notify(f"this plan runs your hooks: {', '.join(plan.hooks)}{where}")
    elif hooks and plan.hops:
        notify("your hooks do not run: this plan has none of the drains or hops that they are for")


def hook_lines(plan: Plan, directory: HooksDirectory) -> Iterator[str]:
    """A line for each hook of the plan: its file on this machine, or why `apply` would reject it."""
    for name, file in plan.hooks.items():
        try:
            hook = directory.required(name, file)
        except PlanError as error:
            yield f"hook {name}: `apply` would reject it on this machine: {error.message}"
        else:
            yield f"hook {name}: {hook.path}, {hook.size} bytes, {file}"


def hook_texts(plan: Plan, directory: HooksDirectory) -> Iterator[str]:
    """The text of each hook that this machine has."""
    for name, file in plan.hooks.items():
        with suppress(PlanError):
            path = directory.required(name, file).path
            yield f"\n===== {path} =====\n{escape_for_terminal(path.read_text(errors='replace'))}"
