"""The events in the journals of released versions are still known, and unknown ones are skipped."""

import json

import pytest

from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.model.run.journal_entry import decode_entries, encode_entry
from kubectl_upgrade.model.run.journal_event import EVENTS
from kubectl_upgrade.report.run_report import run_report_of
from kubectl_upgrade.report.workloads import gate_excuses
from kubectl_upgrade.world.state.journal import journal_line, read_entries
from tests.compatibility.samples import releases_with


@pytest.fixture(params=releases_with("broken-off"), ids=lambda release: release.name)
def release(request):
    return request.param


def test_stored_events_keep_their_names(release):
    events = {entry["event"] for file in release.rglob("journal.jsonl") for entry in read_entries(file)}
    assert "step-done" in events
    assert events - set(EVENTS) <= {"crash-loops"}  # which nothing writes or reads any more


def test_stored_fields_keep_their_names_and_values(release):
    stored = [entry for file in release.rglob("journal.jsonl") for entry in read_entries(file)]
    known = [entry for entry in stored if entry["event"] in EVENTS]
    for raw, entry in zip(known, decode_entries(known), strict=True):
        for key in ("not_healthy", "told"):  # earlier releases also stored these when they were empty
            if raw.get(key) == []:
                del raw[key]
        # fields that were added since that release are written with their defaults
        again = {key: value for key, value in encode_entry(entry).items() if key in raw}
        assert json.dumps(again, sort_keys=True) == json.dumps(raw, sort_keys=True)


def test_an_unknown_field_is_skipped(release):
    [file] = release.glob("broken-off/state/*/*/journal.jsonl")
    entries = read_entries(file)
    later = [{**entry, "of-a-later-version": 1} for entry in entries]
    assert list(decode_entries(later)) == list(decode_entries(entries))


@pytest.mark.repeated
def test_an_unknown_event_changes_neither_the_state_nor_the_report(release):
    [file] = release.glob("broken-off/state/*/*/journal.jsonl")
    entries = list(read_entries(file))
    unknown = {"at": entries[-1]["at"], "event": "of-a-later-version", "subject": "anything"}
    assert JournalState.of([*entries, unknown]) == JournalState.of(entries)
    assert run_report_of("run", [*entries, unknown]) == run_report_of("run", entries)


def test_the_entries_whose_format_has_changed_are_converted(tmp_path):
    """The samples are runs without excuses and failures."""
    at, step = "2026-01-01T00:00:00Z", "v1.37.3/workers/w1/after-drain"
    stored = [
        {
            "event": "health",
            "subject": "",
            "workloads": 1,
            "not_healthy": ["Deployment a/b (redeployed during the run)"],
        },
        {"event": "step-failed", "subject": step, "seconds": 1, "message": "your hook exited with 1"},
        {"event": "availability", "subject": "lease", "since": at, "reads": {}, "writes": {}},
    ]
    file = tmp_path / "journal.jsonl"
    file.write_bytes(b"".join(journal_line(number, {"at": at, **raw}) for number, raw in enumerate(stored, 1)))
    health, failed, availability = (entry.event for entry in decode_entries(read_entries(file)))
    assert [(excuse.kind, excuse.subject) for excuse in gate_excuses(health)] == [("redeployed", "Deployment a/b")]
    assert (failed.output, availability.until) == ("v1.37.3_workers_w1_after-drain.txt", at)
