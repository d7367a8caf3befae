"""Compares what one test produces with its golden entries, or records it."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from difflib import unified_diff
from functools import cached_property
from pathlib import Path
from typing import ClassVar

from tests.support.golden import store


@dataclass
class Comparison:
    test_file: Path
    test: str
    updating: bool
    command: str
    """the command that updates this test's entries"""
    produced: list[str] = field(default_factory=list)
    _running: ClassVar[list[Comparison]] = []

    @classmethod
    def current(cls) -> Comparison:
        if not cls._running:
            raise RuntimeError("golden files can only be used while a test function runs, not in a fixture")
        return cls._running[-1]

    @cached_property
    def stored(self) -> list[str]:
        return store.read(self.test_file).get(self.test, [])

    @contextmanager
    def running(self) -> Iterator[None]:
        """Surrounds the test. A test that fails or is skipped keeps its entries."""
        __tracebackhide__ = True
        self._running.append(self)
        try:
            yield
        finally:
            self._running.pop()
        if self.produced != self.stored:
            if not self.updating:
                self._fail(store.path_of(self.test_file), "\n".join(self.stored), "\n".join(self.produced))
            store.update(self.test_file, {self.test: self.produced})

    def entry(self, text: str) -> None:
        __tracebackhide__ = True
        expected = self.stored[len(self.produced) :][:1]
        self.produced.append(text)
        if not self.updating and expected != [text]:
            self._fail(store.path_of(self.test_file), "".join(expected), text)

    def file(self, path: Path, text: str) -> None:
        __tracebackhide__ = True
        expected = path.read_text("utf-8") if path.exists() else None
        if expected != text:
            if not self.updating:
                self._fail(path, expected or "", text)
            path.write_text(text, "utf-8")

    def _fail(self, path: Path, expected: str, found: str) -> None:
        __tracebackhide__ = True
        diff = "\n".join(unified_diff(expected.splitlines(), found.splitlines(), str(path), "this run", lineterm=""))
        raise AssertionError(f"the result differs from the golden file\n{diff}\nIf this is intended: {self.command}")
