"""Durations and quantities have the values that Go's time.ParseDuration and resource.ParseQuantity give them."""

from decimal import Decimal

import pytest

from kubectl_upgrade.text.parse_errors import ParseError
from kubectl_upgrade.text.units import amount, duration_seconds


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("0", 0),
        ("876000h0m0s", 3_153_600_000),
        ("1.5m", 90),
        (".5h", 1800),
        ("1m500ms", 60.5),
        ("2µs", 2e-6),
        ("-1s", -1),
    ],
)
def test_durations(text, seconds):
    assert duration_seconds(text) == seconds


@pytest.mark.parametrize("text", ["", "30", "365d", "10y", "5mm", "1h 30m", "1..5s", "5min", "1H", "9" * 400 + "h"])
def test_invalid_durations(text):
    with pytest.raises(ParseError, match="is not a duration"):
        duration_seconds(text)


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("0Mi", 0),
        ("250m", "0.25"),
        ("1.5Gi", 3 * 2**29),
        ("2k", 2000),
        ("1Pi", 2**50),
        ("129e6", 129_000_000),
        ("5n", "5e-9"),
    ],
)
def test_quantities(text, value):
    assert amount(text) == Decimal(value)


@pytest.mark.parametrize("text", ["", "10%", "1GB", "1mi", "NaN", "Infinity", "1e999999999Mi"])
def test_invalid_quantities(text):
    with pytest.raises(ParseError, match="is not a quantity"):
        amount(text)
