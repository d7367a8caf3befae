"""Records when the user started the command, so that imports and reading a plan count as time without output."""

import time

_started: list[float] = []


def record_start() -> None:
    """Called by the entry point. Until then, the process has done nothing but use the CPU."""
    _started[:] = [time.monotonic() - time.process_time()]


def seconds_since_start() -> float:
    """0 if the command was not started through the entry point."""
    return time.monotonic() - _started[0] if _started else 0.0
