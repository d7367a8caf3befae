"""Parses durations and resource quantities as Kubernetes writes them."""

import re
from decimal import Decimal

import durationpy

from kubectl_upgrade.text.parse_errors import ParseError

# durationpy also accepts days, weeks, years and months, but Go does not
_UNIT_UNKNOWN_TO_GO = re.compile("[dwy]|mm")


def duration_seconds(text: str) -> float:
    """The length of a Go duration, such as `1h30m`. Raises ParseError for other text."""
    invalid = ParseError(f"{text!r} is not a duration such as 90s or 1h30m, whose largest unit is h")
    if _UNIT_UNKNOWN_TO_GO.search(text):
        raise invalid
    try:
        return durationpy.from_str(text).total_seconds()
    except ValueError as error:
        raise invalid from error


def amount(quantity: str) -> Decimal:
    """The value of a quantity, such as `100Mi` or `250m`. Raises ParseError for other text."""
    from kubernetes.utils import parse_quantity  # noqa: PLC0415, TID251 - slow to import, and few commands need it

    invalid = ParseError(f"{quantity!r} is not a quantity such as 100Mi or 250m")
    try:
        value: Decimal = parse_quantity(quantity)  # type: ignore[no-untyped-call]  # the library has no types
    except ValueError as error:
        raise invalid from error
    if not value.is_finite():
        raise invalid
    return value
