"""Wait for something to happen on a test machine."""

import time
from collections.abc import Callable


def wait_for(condition: Callable[[], bool]) -> None:
    end = time.monotonic() + 100
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.05)  # noqa: TID251 - leaves the CPU to the process that the test waits for
