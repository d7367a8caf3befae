"""Finds the commands in a message as a reader would, and judges them without the code that has completed them."""

import re
import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from kubectl_upgrade.cli import app
from kubectl_upgrade.model.errors import UsageError

# from `kubectl --help`
_VERBS = (
    "annotate|api-resources|api-versions|apply|attach|auth|autoscale|certificate|cluster-info|config|cordon|cp|create"
    "|debug|delete|describe|diff|drain|edit|events|exec|explain|expose|get|kustomize|label|logs|patch|plugin"
    "|port-forward|proxy|replace|rollout|run|scale|set|taint|top|uncordon|version|wait"
)
_START = re.compile(rf"(?<![\w/-])(?<!\$ )(?<!usage is `)kubectl (?=upgrade-cp [a-z]|-|(?:{_VERBS}) )")
# outside quotation marks, a command ends with its clause
_CLAUSE = re.compile(r"""(?:'[^'\n]*'|(?![;,.:](?:\s|$)|  | \(| #| \|)[^\n)`"])*""")
_PLACEHOLDER = re.compile(r"\b[A-Z]{3,}\b|\.\.\.")


@dataclass(frozen=True)
class Command:
    text: str

    @property
    def words(self) -> list[str]:
        """What follows `kubectl` or `kubectl upgrade-cp`, up to a redirection."""
        words = shlex.split(self.text.partition(" > ")[0])
        return words[2:] if self.is_ours else words[1:]

    @property
    def is_ours(self) -> bool:
        return self.text.startswith("kubectl upgrade-cp ")

    @property
    def has_placeholder(self) -> bool:
        return _PLACEHOLDER.search(re.sub(r"\bPLAN\b| UTC|-o FILE", "", self.text)) is not None


def commands_in(text: str) -> list[Command]:
    commands = []
    for start in _START.finditer(text):
        mark, rest = text[start.start() - 1 : start.start()], text[start.start() :]
        quoted = rest.partition("\n")[0].partition(mark)[0] if mark in {"`", "'"} else ""
        commands.append(Command(quoted or _CLAUSE.match(rest)[0].strip()))
    return list(dict.fromkeys(commands))


def problems_of(command: Command, flags: list[str]) -> Iterator[str]:
    """`flags`: the connection flags of the call that has printed it, such as `["--context", "prod"]`."""
    try:
        words = command.words
        values = parsed(*words) if command.is_ours else {"context": ""}
    except (ValueError, UsageError) as error:
        yield f"does not parse: {error}"
        return
    if not command.is_ours and not re.search(rf" (?:{_VERBS}) ", command.text) and not command.has_placeholder:
        yield "has no verb of kubectl"
    if "context" in values and shlex.join(flags) not in shlex.join(words):
        yield f"lacks {shlex.join(flags)}"
    if words[0] in {"plan", "rollback"} and values.get("output") and Path(values["output"]).is_file():
        yield f"overwrites {values['output']}"


@cache
def parsed(name: str, *arguments: str) -> dict[str, object]:
    """Every parameter of one of our commands, from its real parser. Values are not converted: some are placeholders."""
    if name not in app.COMMANDS:
        raise ValueError(f"there is no command {name}")
    command = _command(name)
    context = command.context_class(command, info_name=name)
    words = list(app.as_pflag([word for word in arguments if word not in {"...", "--help"}], command.params))
    with app.translate_parser_errors(context):
        values, surplus, _ = command.make_parser(context).parse_args([word.removesuffix("=false") for word in words])
    if surplus:
        raise ValueError(f"unexpected arguments: {shlex.join(surplus)}")
    return {flag.name: values.get(flag.name) for flag in command.params}


_command = cache(app.command)
