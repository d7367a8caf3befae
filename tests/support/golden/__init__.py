"""Compare messages with golden files, which `make golden` updates. See "Golden files" in docs/internals/testing.md.

Each function takes the names and flags that the message must contain. `make golden` cannot change those.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.support.golden.comparison import Comparison
from tests.support.golden.text import normalize, render


def check(value: object, *names: object) -> None:
    """Compare a message, a list of messages or a dataclass with the test's next golden entry."""
    __tracebackhide__ = True
    text = render(value)
    for name in names:
        if str(name) not in text:
            raise AssertionError(f"{str(name)!r} is not in:\n{text}")
    Comparison.current().entry(normalize(text))


def check_lines(value: object, name: object, *names: object) -> None:
    """Compare only the lines of a long output, or the items of a list, that contain all the names."""
    __tracebackhide__ = True
    wanted = [str(each) for each in (name, *names)]
    lines = value.splitlines() if isinstance(value, str) else [render(item) for item in value]
    found = [line for line in lines if all(each in line for each in wanted)]
    if not found:
        raise AssertionError(f"no line contains {' and '.join(map(repr, wanted))}:\n{render(value)}")
    check("\n".join(found))


@contextmanager
def raises(expected: type[BaseException], *names: object) -> Iterator[pytest.ExceptionInfo]:
    """Like `pytest.raises`, and compare the error's message."""
    __tracebackhide__ = True
    with pytest.raises(expected) as raised:
        yield raised
    check(str(raised.value), *names)


def check_file(path: Path, text: str) -> None:
    """Compare text, without any normalization, with a file of its own, such as an example plan."""
    __tracebackhide__ = True
    Comparison.current().file(path, text)
