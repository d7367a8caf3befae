"""Follows the commands that a message or the manual prints on lines of their own."""

import re
import shlex
from pathlib import Path

_TAKE_OVER = Path(__file__).parents[2] / "docs/guides/troubleshooting.md"


def printed_commands(message):
    """The words after `kubectl upgrade-cp` of each command in the message's last error, or else in all of it."""
    lines = re.findall(r"^ +kubectl upgrade-cp (.+)$", message.rpartition("error: ")[2], re.MULTILINE)
    return [shlex.split(line) for line in lines]


def follow(message, run):
    """Run those commands as a shell would, and confirm an `apply`. `run` takes the words, and returns the stdout."""
    commands = printed_commands(message)
    assert commands, f"this message has no command:\n{message}"
    for words in commands:
        if ">" in words:
            *command, _, file = words
            Path(file).write_text(run(*command))
        else:
            run(*words, "--yes")


def commands_for_a_lost_plan(run, version):
    """The arguments of each kubectl command in the manual's procedure for a run whose machine is lost."""
    section = _TAKE_OVER.read_text().partition("## If the plan file is lost")[2].partition("\n#")[0]
    commands = re.findall(r"^ {8}kubectl (?:upgrade-cp )?(.+)", section, re.MULTILINE)
    return [command.replace("VERSION", version).replace("RUN", run).split() for command in commands]
