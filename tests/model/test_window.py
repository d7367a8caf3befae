"""When a maintenance window is open, and when it opens next."""

from datetime import UTC, datetime

import pytest

from kubectl_upgrade.model.plan.window import Day, Window, zone_of
from tests.support import golden


def at(text: str) -> datetime:
    return datetime.fromisoformat(text).replace(tzinfo=UTC)


def window(from_: str, to: str, zone: str = "UTC", days: tuple[Day, ...] = ()) -> Window:
    return Window(from_=from_, to=to, zone=zone, days=days)


@pytest.mark.parametrize(
    ("of", "now", "closes"),
    [
        (window("22:00", "04:00"), "2026-01-01T21:59", None),
        (window("22:00", "04:00"), "2026-01-01T22:00", "2026-01-02T04:00"),
        (window("22:00", "04:00"), "2026-01-02T03:59", "2026-01-02T04:00"),
        (window("22:00", "04:00"), "2026-01-02T04:00", None),
        (window("08:00", "20:00"), "2026-01-02T12:00", "2026-01-02T20:00"),
        # 1 January 2026 is a Thursday, and a night belongs to the day on which it starts
        (window("22:00", "04:00", days=("thu",)), "2026-01-02T03:00", "2026-01-02T04:00"),
        (window("22:00", "04:00", days=("fri",)), "2026-01-02T03:00", None),
        # Berlin is one hour ahead of UTC in winter and two in summer
        (window("22:00", "23:00", "Europe/Berlin"), "2026-01-01T21:30", "2026-01-01T22:00"),
        (window("22:00", "23:00", "Europe/Berlin"), "2026-07-01T20:30", "2026-07-01T21:00"),
        # the night in which clocks are set forward is an hour shorter
        (window("22:00", "04:00", "Europe/Berlin"), "2026-03-28T21:30", "2026-03-29T02:00"),
    ],
)
def test_an_open_window_closes_at_its_end(of: Window, now: str, closes: str | None) -> None:
    assert of.closes(at(now)) == (at(closes) if closes else None)


@pytest.mark.parametrize(
    ("of", "now", "opens"),
    [
        (window("22:00", "04:00"), "2026-01-01T12:00", "2026-01-01T22:00"),
        (window("22:00", "04:00"), "2026-01-01T22:00", "2026-01-02T22:00"),
        (window("22:00", "04:00", days=("wed",)), "2026-01-01T12:00", "2026-01-07T22:00"),
        (window("22:00", "04:00", days=("thu",)), "2026-01-01T23:00", "2026-01-08T22:00"),
    ],
)
def test_a_closed_window_opens_at_its_next_start(of: Window, now: str, opens: str) -> None:
    assert of.opens(at(now)) == at(opens)


def test_times_are_shown_in_the_windows_time_zone() -> None:
    opens = window("22:00", "04:00", "Europe/Berlin", ("mon", "tue")).opens(at("2026-01-01T12:00"))
    assert f"{opens:%a %H:%M}" == "Mon 22:00"
    assert str(window("22:00", "04:00", "Europe/Berlin", ("mon", "tue"))) == "mon,tue 22:00-04:00 Europe/Berlin"


@pytest.mark.parametrize("name", ["Europe/Nowhere", "localtime/../x", "Europe"])
def test_an_unknown_time_zone_is_refused(name: str) -> None:
    with golden.raises(ValueError):
        zone_of(name)


WEEKEND = window("00:00", "24:00", days=("sat", "sun"))


@pytest.mark.parametrize(
    ("chosen", "now", "closes"),
    [
        (WEEKEND, "2026-01-02T23:59", None),
        (WEEKEND, "2026-01-03T00:00", "2026-01-05T00:00"),
        (WEEKEND, "2026-01-03T23:59", "2026-01-05T00:00"),
        (WEEKEND, "2026-01-05T00:00", None),
        (window("22:00", "24:00"), "2026-01-03T23:59", "2026-01-04T00:00"),
        # summer time starts on this Sunday
        (window("00:00", "24:00", "Europe/Berlin", ("sat", "sun")), "2026-03-27T23:00", "2026-03-29T22:00"),
        # this Sunday has no 00:00 there
        (window("00:00", "24:00", "America/Santiago", ("sat", "sun")), "2026-09-05T12:00", "2026-09-07T03:00"),
    ],
)
def test_whole_days_do_not_close_at_midnight_between_them(chosen, now, closes):
    assert chosen.closes(at(now)) == (closes and at(closes))


def test_whole_days_open_on_the_first_of_them():
    assert WEEKEND.opens(at("2026-01-03T12:00")) == WEEKEND.opens(at("2026-01-06T12:00")) == at("2026-01-10T00:00")


def test_the_length_of_whole_days_is_that_of_the_most_in_a_row():
    assert window("00:00", "24:00", days=("mon", "wed", "sat", "sun")).seconds == 3 * 86400
    assert window("22:00", "24:00").seconds == 7200


def test_a_window_may_always_be_open():
    always, now = window("00:00", "24:00"), at("2026-01-03T23:59")
    assert (always.closes(now) - now).days >= 7
    assert always.opens(now) > now
