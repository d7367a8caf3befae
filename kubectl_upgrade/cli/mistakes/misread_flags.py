"""Finds the mistakes that the argument parser would accept with another meaning.

It reads Terraform's `-out=p.yaml` as `-o ut=p.yaml`, `-no-trial` as `-n o-trial`, and in `-o --to v1.35` it takes
`--to` for the name of a file. Attached values such as `-op.yaml` and `-ojson` are valid, as they are in kubectl.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any

import typer

from kubectl_upgrade.cli.mistakes.hints import known_elsewhere
from kubectl_upgrade.cli.mistakes.parser_errors import flags_of, help_for, unknown_flag
from kubectl_upgrade.model.errors import UsageError

_LIKE_A_LONG_FLAG = re.compile(r"-[A-Za-z][A-Za-z_-]*[A-Za-z]")
# they look like long flags, but kubectl users type them on purpose
_USUAL = {"-nkube-system", "-ndefault", "-ojson", "-oyaml"}


def check_flags(words: Sequence[str], context: Any) -> None:
    """Raise UsageError for a long flag with one dash, and for a flag that lacks its value.

    A word such as `-oplan` could be either a long flag or `-o plan`. It means the latter, with a warning.
    """
    if context.resilient_parsing:  # shell completion
        return
    flags = flags_of(context)
    remaining = iter(words)
    for word in remaining:
        if word == "--":
            return
        name = word
        if re.match("-[^-].", word):
            name, value = _short_flag(word, flags)
            _check_single_dash(word, name, value, context)
            if value:
                continue
        if name in flags and not flags[name].is_flag and (following := next(remaining, "").partition("=")[0]) in flags:
            raise UsageError(f"{name} needs a value, but is followed by the flag {following}", help_for(name, context))


def _short_flag(word: str, flags: Mapping[str, Any]) -> tuple[str, str]:
    """The flag after any leading switches, and its attached value: `-wojson` → `-o`, `json`."""
    letters = word[1:]
    while len(letters) > 1 and getattr(flags.get(f"-{letters[0]}"), "is_flag", False):
        letters = letters[1:]
    return f"-{letters[0]}", letters[1:]


def _check_single_dash(word: str, short: str, value: str, context: Any) -> None:
    """Reject a word that is probably a long flag with one dash, and warn about one that may be.

    The parser would read `word` as the flag `short` with this `value`.
    """
    name, has_value, _ = word.partition("=")
    if word in _USUAL or not _LIKE_A_LONG_FLAG.fullmatch(name):
        return
    flags = flags_of(context)
    if short not in flags or any(flag.startswith(f"-{name}") for flag in flags):
        raise unknown_flag(name, context)
    choices = flags[short].type_descriptor.choices or ()
    if not value or value in choices:
        return
    takes_any_text = not choices and not isinstance(flags[short].default, int)
    if (has_value and takes_any_text) or known_elsewhere(f"-{name}", context):
        raise unknown_flag(name, context)
    if takes_any_text:
        typer.echo(f"warning: {word} is read as `{short} {value}`; long flags begin with two dashes", err=True)
