"""Converts journal events to and from the stored JSON. Higher layers never look inside a raw entry.

Another version may have written the journal. Its unknown fields are skipped, and its unknown events match no class.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import fields
from typing import Any, NamedTuple

from kubectl_upgrade.model.run.journal_event import EVENTS, OMIT_EMPTY, STORED_AS, JournalEvent

type RawEntry = Mapping[str, Any]


class Entry(NamedTuple):
    """An event and its time."""

    at: str
    """ISO 8601, UTC"""
    event: JournalEvent


class _StoredField(NamedTuple):
    name: str
    key: str
    omit_empty: bool


def _stored_fields(kind: type[JournalEvent]) -> list[_StoredField]:
    return [
        _StoredField(
            declared.name, declared.metadata.get(STORED_AS, declared.name), declared.metadata.get(OMIT_EMPTY, False)
        )
        for declared in fields(kind)
    ]


_FIELDS = {kind: _stored_fields(kind) for kind in EVENTS.values()}
_FIELDS[JournalEvent] = _stored_fields(JournalEvent)


def encode_entry(entry: Entry) -> dict[str, Any]:
    """The JSON object that the journal stores."""
    raw: dict[str, Any] = {"at": entry.at, "event": entry.event.NAME}
    for name, key, omit_empty in _FIELDS[type(entry.event)]:
        value = getattr(entry.event, name)
        if value is None or (omit_empty and not value):
            continue
        raw[key] = value
    return raw


def decode_entries(entries: Iterable[RawEntry]) -> Iterator[Entry]:
    """Decode all entries. Those with unknown events are included, because their times show that the run was active."""
    for raw in entries:
        yield Entry(raw["at"], _decode_event(raw, EVENTS.get(raw["event"], JournalEvent)))


def events_of[EventT: JournalEvent](entries: Iterable[RawEntry], kind: type[EventT]) -> Iterator[EventT]:
    """Decode only the events of one kind."""
    return (_decode_event(raw, kind) for raw in entries if raw["event"] == kind.NAME)


def last_event[EventT: JournalEvent](entries: Sequence[RawEntry], kind: type[EventT]) -> EventT | None:
    """The newest event of one kind."""
    return next(events_of(reversed(entries), kind), None)


def time_of(raw: RawEntry) -> str:
    """When an entry was written."""
    return str(raw["at"])


def label_of(raw: RawEntry) -> str:
    """The name of an entry's event and its subject, such as `pause v1.35.4/canary`."""
    return f"{raw.get('event', '')} {raw.get('subject', '')}".strip()


def _decode_event[EventT: JournalEvent](raw: RawEntry, kind: type[EventT]) -> EventT:
    return kind(**{name: raw[key] for name, key, _ in _FIELDS[kind] if key in raw})
