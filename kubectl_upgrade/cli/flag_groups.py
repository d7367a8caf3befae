"""Turns the fields of a dataclass into flags, so that several commands can share them."""

import functools
import inspect
from collections.abc import Callable
from typing import Any, get_type_hints


def with_flag_group(name: str, group: type) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Add a flag to a command for each field of `group`. The command gets them together, as its parameter `name`."""

    def decorate(command: Callable[..., None]) -> Callable[..., None]:
        own = inspect.signature(command, eval_str=True)
        types = get_type_hints(group, include_extras=True)  # also resolves the annotations of parent classes
        flags = {
            flag: parameter.replace(annotation=types[flag])
            for flag, parameter in inspect.signature(group).parameters.items()
        }
        kept = [parameter for known, parameter in own.parameters.items() if known != name]

        @functools.wraps(command)
        def wrapped(**given: Any) -> None:
            chosen = group(**{flag: given.pop(flag) for flag in flags})
            command(**{name: chosen}, **given)

        wrapped.__dict__["__signature__"] = own.replace(parameters=[*kept, *flags.values()])
        return wrapped

    return decorate
