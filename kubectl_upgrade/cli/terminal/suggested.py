"""Completes the commands that messages suggest, so that they can be pasted as they are.

They get the connection flags of this call, and so go to the same cluster: after `--context prod`, the advice `kubectl
get nodes` is printed as `kubectl --context prod get nodes`. A suggested `-o p.yaml` becomes `-o p-2.yaml` if p.yaml
exists. `remember` stores the flags in this module, for all later messages of the process.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import fields
from functools import cache
from itertools import count
from os.path import lexists
from shlex import quote
from typing import Any

from kubectl_upgrade.cli.terminal.wrapping import KUBECTL
from kubectl_upgrade.text.redaction import MASK, redacted

# the word `kubectl` at the start of one of kubectl's own commands, except an example with `--context NAME`
_PLAIN_KUBECTL = rf"(?<![\w/-]){KUBECTL}(?= (?!upgrade-cp|--context N)[a-z-][\w-]* )"
# the place after which flags are inserted; the group `name` is this plugin's subcommand, or None for plain kubectl
_COMMAND = re.compile(rf"kubectl upgrade-cp (?P<name>[a-z]+(?:-[a-z]+)*)\b|{_PLAIN_KUBECTL}")
# a command that writes a plan to STEM.yaml, except after `$ `, where the demo shows what it runs itself
_NEW_PLAN = re.compile(r"(?<!\$ )kubectl upgrade-cp (?:plan|rollback) (?:.* )?-o (?P<stem>\w+)\.yaml")
# the keys in JSON and YAML that quote files and programs
_VERBATIM = {"diff", "differences", "output"}
# flags that do not affect which cluster is contacted
_OTHERS = {"level", "namespace", "cache_dir", "disable_compression"}
# flags of this plugin that kubectl does not have
_OURS = re.compile("ssh_.*|sudo_password_file|proxy_url|binaries_url|containerd_url|downloads_dir|hooks")
# The path of a mirror may have a token. That of --server only selects a cluster behind a proxy, such as Rancher.
_MAY_HOLD_SECRETS = {"server", "proxy_url", "binaries_url", "containerd_url", "as_user_extra"}
# name of a parameter → its flag, as it was typed
_typed: dict[str, str] = {}


def remember(connection: Any) -> None:
    """Store the connection flags of this call, from a `Connection`."""
    _typed.clear()
    _typed.update(_flags(connection))


def complete_commands(text: str) -> str:
    """Give each command in the text the stored flags that it accepts, and a new plan a file that does not exist."""
    for plan in reversed(list(_NEW_PLAN.finditer(text))):
        taken, start = f"{plan['stem']}.yaml", plan.start("stem")
        if lexists(taken):
            unused = next(name for number in count(2) if not lexists(name := f"{plan['stem']}-{number}.yaml"))
            text = text[:start] + re.sub(rf"(?<!\S){re.escape(taken)}", unused, text[start:])
    return _COMMAND.sub(_with_flags, text) if _typed else text


def complete_in_data(data: Any) -> Any:
    """Like `complete_commands`, for data that is printed as JSON or YAML."""
    if isinstance(data, dict):
        return {key: value if key in _VERBATIM else complete_in_data(value) for key, value in data.items()}
    if isinstance(data, list | tuple):
        return [complete_in_data(value) for value in data]
    return complete_commands(data) if isinstance(data, str) else data


def _with_flags(match: re.Match[str]) -> str:
    """Return a match of _COMMAND, followed by the stored flags that the command accepts and does not have yet."""
    name = match["name"]
    # the process for one cluster of a directory has added its flags already
    rest = match.string[match.end() :].partition("\n")[0] + " "
    taken = (
        words
        for flag, words in _typed.items()
        if (not _OURS.fullmatch(flag) if name is None else flag in _parameters(name))
        and not re.search(f" {re.escape(words)}[ `]", rest)
    )
    return " ".join((match[0], *taken))


@cache
def _parameters(name: str) -> Mapping[str, Any]:
    """The command's parameters by name; none if there is no such command."""
    from kubectl_upgrade.cli.app import COMMANDS, command

    return {parameter.name: parameter for parameter in command(name).params} if name in COMMANDS else {}


def _flags(connection: Any) -> Iterator[tuple[str, str]]:
    """Yield each field's name and its flag as typed."""
    parameters = _parameters("status")
    for field in fields(connection):
        value = getattr(connection, field.name)
        if value in ("", None, False) or field.name in _OTHERS:
            continue
        flag = max(parameters[field.name].opts, key=len)
        if value is True:
            yield field.name, flag
            continue
        values = value if isinstance(value, list) else [value]
        yield field.name, " ".join(f"{flag} {quote(_with_placeholders(field.name, str(one)))}" for one in values)


def _with_placeholders(name: str, value: str) -> str:
    """Return a flag's value with placeholders such as TOKEN instead of its secrets.

    Only flags that may hold a secret are examined, because a false match would break the command.
    """
    if name == "token":
        return "TOKEN"
    if name not in _MAY_HOLD_SECRETS or (name == "server" and not re.search("[@?]", value)):
        return value
    spelled_out = value.replace("k8s", "kube")  # its digit makes a name such as k8sbinaries look like a token
    if redacted(spelled_out) == spelled_out:
        return value
    return redacted(value).replace(f"{MASK}@", "USER:PASSWORD@").replace(MASK, "TOKEN")
