"""Tracks pending requests and retries, so that the command line can show what this process is waiting for."""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass


@dataclass(eq=False, slots=True)
class Wait:
    """One pending request, or a series of retries. Times are from `time.monotonic`."""

    what: str
    """what is missing, or why the last attempt failed; empty if there is nothing to report yet"""
    began: float
    late: float
    """the time from which the response is overdue"""
    ends: float | None
    """when we give up; None: never"""
    routine: bool = False
    """the work often takes a few seconds on a healthy cluster, so `what` is progress, not a problem"""


# the open waits of this process, as an ordered set
_waits: dict[Wait, None] = {}
# the series of retries that the current task is in, if any
_tries: ContextVar[Wait | None] = ContextVar("tries", default=None)


def open_waits() -> list[Wait]:
    """All waits that have something to report, oldest first."""
    return sorted((wait for wait in list(_waits) if wait.what), key=lambda wait: wait.began)


@contextmanager
def track_wait(
    what: str, limit_seconds: float | None, *, usual_seconds: float = 0, routine: bool = False
) -> Iterator[Wait]:
    """Register a wait for one answer, which normally takes `usual_seconds`. No limit: None or 0."""
    began, tries = time.monotonic(), _tries.get()
    ends = began + limit_seconds if limit_seconds else None
    if ends and tries and tries.ends:
        ends = max(ends, tries.ends)
    with _listed(Wait(what, began, began + usual_seconds, ends, routine)) as wait:
        yield wait


@contextmanager
def track_retries(limit_seconds: float) -> Iterator[Wait]:
    """Register a series of retries. The caller sets `what` to the reason of the last failure."""
    began = time.monotonic()
    with _listed(Wait("", began, began, began + limit_seconds)) as wait:
        token = _tries.set(wait)
        try:
            yield wait
        finally:
            _tries.reset(token)


@contextmanager
def _listed(wait: Wait) -> Iterator[Wait]:
    _waits[wait] = None
    try:
        yield wait
    finally:
        del _waits[wait]
