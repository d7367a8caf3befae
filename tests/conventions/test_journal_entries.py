"""Only the decoder and the conversion of older formats look inside a raw journal entry. Other code uses events."""

import re
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parents[2] / "kubectl_upgrade"
# Nothing can be done with a raw entry without its `event` or its `at`, so those keys give every reader away.
_KEY = r"""["'](?:event|at)["']"""
_READS = re.compile(rf"[\w)\]]\[{_KEY}\]|\b(?:get|pop|itemgetter)\({_KEY}|{_KEY} (?:not )?in |case \{{.*{_KEY}:")
_WRITES = re.compile(r"journal\.append\(")


def _modules_with(pattern):
    return [
        str(path.relative_to(PACKAGE)) for path in sorted(PACKAGE.rglob("*.py")) if pattern.search(path.read_text())
    ]


def test_one_module_reads_raw_entries():
    assert _modules_with(_READS) == ["model/run/journal_entry.py", "older_formats/journal.py"], (
        "Use decode_entries, events_of or last_event."
    )


def test_one_module_appends_entries():
    assert _modules_with(_WRITES) == ["engine/run_state/history.py"], "Pass an event to History.record."


@pytest.mark.parametrize(
    ("line", "reads"),
    [
        ('if entry["event"] == "pause":', True),
        ("""f"{entry.get('event', '')}\"""", True),
        ('return entries[-1]["at"]', True),
        ('case {"event": "pause"}:', True),
        ('json.dumps({"time": at, "event": event})', False),
        ("if isinstance(entry.event, journal_event.Pause):", False),
    ],
)
def test_which_lines_read_a_raw_entry(line, reads):
    assert bool(_READS.search(line)) == reads
