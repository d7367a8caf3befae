"""Turns the argument parser's errors into ours, which say what is wrong and what to type instead."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from typer._click import exceptions as parser

from kubectl_upgrade.cli.help_topics import Topic
from kubectl_upgrade.cli.mistakes.hints import instead_of_flag
from kubectl_upgrade.model.errors import UsageError

_LIBRARY_WORDS = {
    "Value error, ": "",
    "Input should be a valid integer, unable to parse string as an integer": "a whole number is expected",
}


@contextmanager
def translate_parser_errors(context: Any) -> Iterator[None]:
    """Turn the parser's errors into UsageError."""
    try:
        yield
    except parser.NoArgsIsHelpError:
        raise
    except parser.NoSuchOption as error:
        raise unknown_flag(error.option_name, context) from error
    except parser.UsageError as error:
        message = error.format_message().rstrip(".")
        for theirs, ours in _LIBRARY_WORDS.items():
            message = message.replace(theirs, ours)
        raise UsageError(message[:1].lower() + message[1:], _fix(error, context)) from error


def flags_of(context: Any) -> dict[str, Any]:
    """Each spelling of a flag of the context's command → that flag."""
    return {name: flag for flag in context.command.get_params(context) for name in flag.opts if name.startswith("-")}


def unknown_flag(typed: str, context: Any) -> UsageError:
    """The error for a flag that the command does not have."""
    own = flags_of(context)
    lists = f"`{context.command_path} --help` lists the flags"
    if any(flag.hidden for flag in own.values()):
        lists += "; rarely needed ones, and those for the connection, are in `kubectl upgrade-cp options`"
    fix = _instead_of_v(typed, context) or instead_of_flag(typed, own, context) or lists
    return UsageError(f"unknown flag {typed}", fix)


def help_for(name: str, context: Any) -> str:
    """Where a flag of the context's command is described."""
    if getattr(flags_of(context)[name], "rich_help_panel", None) == Topic.UNLISTED:
        return f"remove {name}, which this command does not use"
    page = "kubectl upgrade-cp options" if flags_of(context)[name].hidden else f"{context.command_path} --help"
    return f"see {name} in `{page}`"


def _fix(error: parser.UsageError, context: Any) -> str:
    """Return advice for a parser error: about the flag that it names, about a stray node name, or else the usage."""
    spellings = getattr(getattr(error, "param", None), "opts", None) or [getattr(error, "option_name", "")]
    if spellings[0] in flags_of(context):
        return _instead_of_v(spellings[0], context) or help_for(spellings[0], context)
    extra = re.fullmatch(r"Got unexpected extra argument\S* \((\S+)\)", error.format_message())
    if extra and "--node" in flags_of(context) and re.fullmatch(r"[a-z0-9][a-z0-9.-]*(?<!\.yaml)(?<!\.yml)", extra[1]):
        return f"to select a node, use --node {extra[1]}"
    usage = " ".join(context.command.collect_usage_pieces(context)).replace("{", "").replace("}", "")
    return f"the usage is `{context.command_path} {usage}`; add --help for details"


def _instead_of_v(flag: str, context: Any) -> str:
    if flag == "-v" and "--verbose" in flags_of(context):
        return "-v LEVEL prints API requests, as in kubectl; --verbose shows every step"
    return ""
