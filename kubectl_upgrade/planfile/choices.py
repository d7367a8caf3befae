"""The values that `plan` chose for a plan's options, recorded among the checksums of its file.

A checksum shows that a stage was edited, but not whether a soak became longer or shorter. With these values, a review
can restore the stage.
"""

import json
import re
from base64 import urlsafe_b64decode
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

# longer values, such as hashes, are not recorded; a window fits
_LONGEST_TEXT, _LONGEST_WORD = 20, 250
_MOST_WORDS = 500


class Option(NamedTuple):
    """A field of the plan, of a stage, or of a step."""

    field: str
    step: str = ""
    """the step's name in its stage"""

    @property
    def word(self) -> str:
        """The option's name in the record: `drain_node.on_timeout`."""
        name = f"{self.step}.{self.field}".lstrip(".").replace("-", "_")
        return re.sub("[A-Z]", lambda letter: f"_{letter[0].lower()}", name)


STEPS, TARGETS, NAME = Option("steps"), Option("targets"), Option("stage")
_AFTER = "after."
type Options = dict[Option, Any]


def options_of(stage: Mapping[str, Any]) -> Options:
    """An encoded stage as a flat mapping. STEPS has the steps without their arguments."""
    options = {Option(key): value for key, value in stage.items() if key != "after"}
    options |= {Option(_AFTER + key): value for key, value in stage.get("after", {}).items()}
    options[STEPS] = [{key: value for key, value in step.items() if key != "with"} for step in stage["steps"]]
    for step in stage["steps"]:
        options |= {Option(key, step_name(step)): value for key, value in step.get("with", {}).items()}
    return options


def stage_from(options: Options) -> dict[str, Any]:
    """The reverse of `options_of`. Options that are None, or whose step is missing, are left out."""
    stage: dict[str, Any] = {}
    steps = {step_name(step): dict(step) for step in options[STEPS]}
    for (field, step), value in options.items():
        if value is None:
            continue
        if step:
            steps.get(step, {}).setdefault("with", {})[field] = value
        elif field.startswith(_AFTER):
            stage.setdefault("after", {})[field.removeprefix(_AFTER)] = value
        else:
            stage[field] = value
    return stage | {"steps": [*steps.values()]}


def step_name(step: Mapping[str, str]) -> str:
    """The name of an encoded step in its stage."""
    return step.get("as", step["do"])


def is_recorded(option: Option, value: object) -> bool:
    """Would a file record this value? It leaves out names, versions and lists, most of which the default plan has."""
    if option in {NAME, STEPS} or option.field == "version":
        return False
    if option == TARGETS:
        return isinstance(value, dict) and "count" in value
    return isinstance(value, int | dict) or (isinstance(value, str) and len(value) <= _LONGEST_TEXT)


def choice_words(plan: Mapping[str, Any]) -> Iterator[str]:
    """`OPTION=VALUE` for the recorded values of an encoded plan."""
    numbers = {Option(key): value for key, value in plan.items() if isinstance(value, int)}
    for options in (numbers, *(options_of(stage) for hop in plan["hops"] for stage in hop["stages"])):
        for option, value in options.items():
            if is_recorded(option, value):
                text = json.dumps(value, separators=(",", ":"))
                word = f"{option.word}={text}"
                if len(word) <= _LONGEST_WORD and " " not in word:
                    yield word


def read_choices(words: Iterable[str]) -> dict[Option, list[Any]]:
    """The values of each option. Words that cannot be read are ignored."""
    choices: dict[Option, list[Any]] = {}
    for word in list(words)[:_MOST_WORDS]:
        with suppress(ValueError):
            name, value = _name_and_value(word)
            step, _, field = ("", "", name) if name.startswith(_AFTER) else name.rpartition(".")
            option = Option(re.sub("_([a-z])", lambda letter: letter[1].upper(), field), step.replace("_", "-"))
            if option != Option("after") and is_recorded(option, value) and _is_plain(value):
                choices.setdefault(option, []).append(value)
    return choices


def _name_and_value(word: str) -> tuple[str, Any]:
    name, sign, text = word.partition("=")
    if sign:
        return name, json.loads(text)
    name, _, text = word.partition("/")  # earlier releases wrote OPTION/BASE64
    return name, json.loads(urlsafe_b64decode(f"{text}=="))


def _is_plain(value: object) -> bool:
    """Nothing else validates comments, so accept only ASCII without escapes, and no steps or nested mappings."""
    text = json.dumps(value)
    return "\\" not in text and '"do"' not in text and text.count("{") <= 1
