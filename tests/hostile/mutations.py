"""Real plans with a few structural changes, like those of a hostile pull request."""

import copy
import json
from functools import cache
from pathlib import Path
from typing import Any

import yaml
from hypothesis import strategies as st

from tests.hostile.payloads import payloads

_PLANS = sorted((Path(__file__).parents[2] / "plans").glob("*.yaml"))
_NUMBERS = (-1, 0, 1, 2, 86_400, 10_001, 2**63, 10**17, 0.5, True, False, None)


@cache
def originals() -> tuple[Any, ...]:
    """The example plans as plain data."""
    return tuple(yaml.load(path.read_bytes(), yaml.CSafeLoader) for path in _PLANS)


def places(value: Any) -> list[tuple[Any, Any]]:
    """Every value except the root, as its container and key."""
    found: list[tuple[Any, Any]] = []
    for key, part in list(value.items() if isinstance(value, dict) else enumerate(value)):
        found.append((value, key))
        if isinstance(part, dict | list):
            found += places(part)
    return found


@st.composite
def mutated_plans(draw: st.DrawFn) -> bytes:
    """A plan with one to four changes, as JSON: that is valid YAML and ten times faster to write."""
    plan = copy.deepcopy(draw(st.sampled_from(originals())))
    for _ in range(draw(st.integers(1, 4))):
        every = places(plan)
        holder, key = every[draw(st.integers(0, len(every) - 1))]
        _change(draw, every, holder, key)
    return json.dumps(plan, ensure_ascii=draw(st.booleans())).encode(errors="surrogatepass")


def _change(draw: st.DrawFn, every: list[tuple[Any, Any]], holder: Any, key: Any) -> None:
    how = draw(st.sampled_from(("text", "text", "number", "move", "remove", "double", "rename", "nest")))
    if how == "text":
        holder[key] = draw(st.sampled_from(payloads("/tmp/canary")))  # noqa: S108 - nothing may ever make it
    elif how == "number":
        holder[key] = draw(st.sampled_from(_NUMBERS))
    elif how == "move":  # a value that is valid elsewhere
        other, at = every[draw(st.integers(0, len(every) - 1))]
        holder[key] = copy.deepcopy(other[at])
    elif how == "remove":
        del holder[key]
    elif how == "nest":
        holder[key] = [holder[key]]
    elif isinstance(holder, list):
        holder.insert(key, copy.deepcopy(holder[key]))
    else:
        holder[draw(st.sampled_from(("do", "as", "with", "targets", "name", "command", "__class__", "")))] = holder[key]
