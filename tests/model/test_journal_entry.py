"""Which fields of an event the journal stores."""

import pytest

from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.journal_entry import Entry, decode_entries, encode_entry, last_event

AT = "2026-01-01T00:00:00.000+00:00"


@pytest.mark.parametrize(
    ("event", "name", "fields"),
    [
        (journal_event.ApplyBegins("x"), "apply-begins", {"tool": ""}),
        (journal_event.ApplyBegins("x", tool="1", estimate=0), "apply-begins", {"tool": "1", "estimate": 0}),
        (journal_event.TargetDone("x", between=0, left=True), "target-done", {"between": 0, "left": True}),
        (journal_event.TargetDone("x", gate=0.0, between=1.5), "target-done", {"gate": 0.0, "between": 1.5}),
        (journal_event.StepDone("x", seconds=0), "step-done", {"seconds": 0, "already": False}),
        (journal_event.StepFailed("x", seconds=1, message=""), "step-failed", {"seconds": 1, "message": ""}),
    ],
)
def test_an_empty_value_is_stored_unless_it_is_none_or_its_field_omits_it(event, name, fields):
    raw = {"at": AT, "event": name, "subject": "x", **fields}
    assert encode_entry(Entry(AT, event)) == raw
    assert list(decode_entries([raw])) == [(AT, event)]


def test_an_unknown_event_keeps_its_time():
    raw = {"at": AT, "event": "of-a-later-version", "subject": "x", "seconds": 1}
    assert list(decode_entries([raw])) == [(AT, journal_event.JournalEvent("x"))]


def test_the_last_event_of_a_kind_is_found():
    events = [journal_event.Pause("first"), journal_event.Pause("second"), journal_event.RunEnds("")]
    entries = [encode_entry(Entry(AT, event)) for event in events]
    assert last_event(entries, journal_event.Pause) == journal_event.Pause("second")
    assert last_event(entries, journal_event.RunBegins) is None
