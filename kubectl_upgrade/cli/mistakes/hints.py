"""What to type instead of a command or a flag that does not exist."""

from collections.abc import Collection
from difflib import get_close_matches
from typing import Any

from typer.core import TyperGroup

from kubectl_upgrade.model.names import PLAN_REPAIR

_SSH_CONFIG = "in ~/.ssh/config, or in a file that you pass with `--ssh-config FILE`"

# what users of other tools type → what they want here
_COMMANDS = {
    ("resume", "continue", "retry"): "to continue a stopped run, apply its plan again: kubectl upgrade-cp apply PLAN",
    ("upgrade", "update", "run", "start"): "write a plan with `kubectl upgrade-cp plan -o p.yaml`, review it, and run "
    "it with `kubectl upgrade-cp apply p.yaml`",
    ("logs", "log"): "to print the output of the step that failed, run: kubectl upgrade-cp runs output",
    ("cancel", "stop", "unlock", "force-unlock"): "Ctrl-C stops `apply` at the next safe point; to end a stopped run "
    "and release its lock, run: kubectl upgrade-cp abort",
    ("undo", "revert", "downgrade"): "to plan a rollback, run: kubectl upgrade-cp rollback -o rollback.yaml",
    ("history", "list"): "to list the runs, run: kubectl upgrade-cp runs",
    ("uninstall",): "no command does that; `kubectl upgrade-cp explain guides/install/uninstall` lists the steps",
    ("repair", "restore"): f"a repair is planned and applied like an upgrade; start with: {PLAN_REPAIR}",
}
_FLAGS = {
    ("--version",): "`--to` names the version to upgrade to",
    ("--auto-approve",): "`--yes` does not ask for confirmation",
    (
        "--dry-run",
    ): "`show PLAN --verbose` prints what would run on each node, `diff PLAN` prints changes in the cluster, "
    "`rehearse PLAN` runs the plan on a simulated cluster",
    ("--resume", "--continue"): "`apply PLAN` continues a stopped run without any flag",
    ("--skip", "--skip-node", "--skip-nodes", "--skip-check", "--skip-checks", "--ignore-preflight-errors"): "`plan "
    "--exclude NODE` skips a worker, and `plan --waive CHECK=REASON@until=DATE` accepts a check's findings",
    ("--limit", "--target"): "`plan --select NODE` upgrades only some workers; `plan --to VERSION` sets the version",
    ("--ssh-key", "--ssh-identity", "--identity-file", "--private-key", "-i"): "load the key with ssh-add; or set "
    f"IdentityFile {_SSH_CONFIG}",
    ("--ssh-port", "--port"): f"set Port {_SSH_CONFIG}",
    ("--var-file", "--values"): "`plan -f FILE` takes its choices from a policy file",
    ("--no-color",): "set the environment variable NO_COLOR=1",
}
_FOR_COMMAND = {name: hint for names, hint in _COMMANDS.items() for name in names}
_FOR_FLAG = {name: hint for names, hint in _FLAGS.items() for name in names}


def instead_of_command(typed: str, context: Any) -> str:
    """What to type instead of an unknown command."""
    similar = get_close_matches(typed.lower(), context.command.list_commands(context), n=1)
    return (
        _FOR_COMMAND.get(typed.lower())
        or _did_you_mean(similar)
        or f"`{context.command_path} --help` lists the commands"
    )


def instead_of_flag(typed: str, own: Collection[str], context: Any) -> str:
    """A hint for a flag that is not among the command's `own`; empty if there is none."""
    name = typed if len(typed) == len("-x") else "--" + typed.lstrip("-")
    if name in own:
        return f"long flags begin with two dashes: {name}"
    return known_elsewhere(name, context) or _did_you_mean(_similar(name, own))


def known_elsewhere(flag: str, context: Any) -> str:
    """A hint for a flag of another tool or of another command; empty if it is neither."""
    if flag in _FOR_FLAG:
        return _FOR_FLAG[flag]
    program = context.find_root().command
    names = program.list_commands(context) if isinstance(program, TyperGroup) else []
    commands = {name: program.resolve_command(context, [name])[1] for name in names}
    owners = [f"`{name}`" for name, command in commands.items() if any(flag in param.opts for param in command.params)]
    if not owners:
        return ""
    *others, last = owners
    return f"{flag} is a flag of " + (f"{', '.join(others)} and {last}" if others else last)


def _similar(flag: str, own: Collection[str]) -> list[str]:
    """The flags that begin like this one, or else the one that it misspells. Dashes do not count as a similarity."""
    if not flag.startswith("--"):
        return []
    names = [name.removeprefix("--") for name in own if name.startswith("--")]
    typed = flag.removeprefix("--").lower()
    matches = [name for name in names if name.startswith(typed)] or get_close_matches(typed, names, n=1, cutoff=0.75)
    return [f"--{name}" for name in matches]


def _did_you_mean(names: list[str]) -> str:
    return f"did you mean {' or '.join(names)}?" if names else ""
