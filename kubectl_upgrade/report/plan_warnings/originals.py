"""Restores an edited stage or field to what `plan` wrote, so that each edit can be judged by its old and new value.

The candidates are the values of the default plan, and those that the file records. Only a result that matches the
checksum counts, so a wrong candidate cannot hide an edit. Files of older versions record no values: their stages can
be restored unless an edited value came from a flag.
"""

import json
from collections.abc import Iterator
from itertools import combinations, islice, product
from typing import Any

from kubectl_upgrade.documents.codec import encode
from kubectl_upgrade.planfile.checksums import generated_choices, generated_parts, stages_by_part
from kubectl_upgrade.planfile.choices import (
    NAME,
    STEPS,
    Option,
    Options,
    is_recorded,
    options_of,
    stage_from,
    step_name,
)
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.trailer import checksum
from kubectl_upgrade.planner.default_plan import default_plan

# limits for one stage, and for the text that is hashed for a whole plan
_MOST_ATTEMPTS, _MOST_BYTES = 2000, 20_000_000


class Originals:
    """The parts of one plan as they were generated."""

    def __init__(self, plan: Plan, file: bytes) -> None:
        self.checksums = generated_parts(file)
        self._choices = generated_choices(file)
        self.defaults = stages_by_part(encode(default_plan(plan).plan))
        self._bytes_left = _MOST_BYTES

    def field(self, key: str, default: object) -> Any:
        """The value of a top-level field, or None if it cannot be restored."""
        if key not in self.checksums:
            return default
        return next(
            (choice for choice in self._choices.get(Option(key), ()) if checksum(choice) == self.checksums[key]), None
        )

    def stage(self, part: str, now: Options) -> Options | None:
        """The stage that had the checksum `part`, if `now` can be restored to it."""
        if self._bytes_left <= 0:
            return None
        candidates = self._candidates(part, now)
        size = len(json.dumps([*candidates.values()]))
        for options in islice(_likeliest_first(candidates), _MOST_ATTEMPTS):
            stage = stage_from(options)
            if checksum(stage) == self.checksums[part]:
                return options_of(stage)
            self._bytes_left -= size
            if self._bytes_left <= 0:
                break
        return None

    def _candidates(self, part: str, now: Options) -> dict[Option, list[Any]]:
        """The values that each option may have had, the likeliest first."""
        default = options_of(self.defaults[part]) if part in self.defaults else {STEPS: now[STEPS]}
        all_steps = _with_missing(now[STEPS], default[STEPS])
        present, possible = ({"", *map(step_name, steps)} for steps in (now[STEPS], all_steps))
        candidates: dict[Option, list[Any]] = {}
        for option in (known for known in (*now, *default, *self._choices) if known.step in possible):
            value, recorded = (now if option.step in present else default).get(option), self._choices.get(option, [])
            others = [*recorded, default.get(option)]
            is_new = self._choices and is_recorded(option, value) and value not in recorded
            candidates[option] = [*others, None, value] if is_new else [value, *others]
        candidates |= {NAME: [part.partition("/")[2]], STEPS: [now[STEPS], all_steps, default[STEPS]]}
        return {option: [*{repr(value): value for value in values}.values()] for option, values in candidates.items()}


def _with_missing(steps: list[Any], default: list[Any]) -> list[Any]:
    """Insert each missing step of the default stage after its predecessor there."""
    merged, position = list(steps), 0
    for step in default:
        if step not in merged:
            merged.insert(position, step)
        position = merged.index(step) + 1
    return merged


def _likeliest_first(candidates: dict[Option, list[Any]]) -> Iterator[Options]:
    """All combinations, ordered by the number of options that do not have their first value."""
    first = {option: values[0] for option, values in candidates.items()}
    uncertain = [option for option, values in candidates.items() if len(values) > 1]
    for count in range(len(uncertain) + 1):
        for options in combinations(uncertain, count):
            for values in product(*(candidates[option][1:] for option in options)):
                yield first | dict(zip(options, values, strict=True))
