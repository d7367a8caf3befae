"""Appends entries with checksums to a file, and reads them.

An entry is on disk when `append` returns, and damage is always noticed.
"""

import json
import os
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from io import BytesIO
from itertools import batched, chain, pairwise
from pathlib import Path
from threading import Lock
from zlib import crc32

from kubectl_upgrade.model.run import journal_event
from kubectl_upgrade.model.run.journal_entry import events_of
from kubectl_upgrade.older_formats.journal import convert_entry
from kubectl_upgrade.world import Json

_BATCH = 1000


class JournalFile:
    """A file with one line for each entry: `CRC32 SEQUENCE JSON`.

    CRC32 is the checksum of the rest of the line in eight hexadecimal digits, and SEQUENCE counts the lines from 1.
    """

    def __init__(self, path: Path) -> None:
        """Open or create the file. Move the first damaged line, and all lines after it, to a file beside it.

        An incomplete last line is deleted: `append` has not returned for it, so nobody relies on it.
        """
        self.set_aside: Path | None = None
        self._file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        sync(path.parent)
        self._lock = Lock()
        try:
            content = path.read_bytes()
            sizes = [size for _, size in _undamaged(BytesIO(content))]
            size = sum(sizes)
            # kept as text, because the parsed entries of a large run take several times the memory
            self._count, self._content = len(sizes), bytearray(content[:size])
            if b"\n" in content[size:]:
                self.set_aside = _set_aside(path, content[size:])
            os.ftruncate(self._file, size)
        except BaseException:
            os.close(self._file)
            raise

    @property
    def entries(self) -> Sequence[Json]:
        return _parsed(text for text, _ in _undamaged(BytesIO(self._content)))

    def append(self, entry: Json) -> None:
        """Write one entry. OSError when it cannot reach the disk; the file is unchanged then."""
        with self._lock:
            line, size = journal_line(self._count + 1, entry), len(self._content)
            try:
                written = 0
                while written < len(line):  # a nearly full disk takes a part first, and fails at the next write
                    written += os.pwrite(self._file, line[written:], size + written)
                os.fsync(self._file)
            except OSError:
                os.ftruncate(self._file, size)
                raise
            self._count += 1
            self._content += line

    def close(self) -> None:
        """Close the file, after a thread has finished its entry."""
        with self._lock:
            os.close(self._file)


def read_entries(path: Path) -> Sequence[Json]:
    """Read the undamaged entries, even while another process writes; none if there is no file."""
    return _parsed(_texts(path))


def read_some_entries(path: Path, *kinds: type[journal_event.JournalEvent]) -> Sequence[Json]:
    """Like `read_entries`, but parse only the entries that may be of these kinds, and the last one."""
    names = re.compile(b"|".join(re.escape(json.dumps(kind.NAME)).encode() for kind in kinds))
    texts = pairwise(chain(_texts(path), [None]))
    return _parsed(text for text, following in texts if text and (following is None or names.search(text)))


def is_completed(entries: Sequence[Json]) -> bool:
    """Whether the run has done all its steps."""
    return any(event.subject == "done" for event in events_of(reversed(entries), journal_event.RunEnding))


def sync(directory: Path) -> None:
    """Fsync a directory, so that new, renamed and deleted files survive a power failure."""
    opened = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(opened)
    finally:
        os.close(opened)


def journal_line(sequence: int, entry: Json) -> bytes:
    """An entry as the file stores it."""
    rest = f"{sequence} {json.dumps(entry, separators=(',', ':'))}"
    return f"{crc32(rest.encode()):08x} {rest}\n".encode()


def _undamaged(lines: Iterable[bytes]) -> Iterator[tuple[bytes, int]]:
    """The JSON and the size of each line, up to the first one that is damaged or incomplete."""
    for number, line in enumerate(lines, 1):
        checksum, _, rest = line.removesuffix(b"\n").partition(b" ")
        sequence, _, text = rest.partition(b" ")
        if not line.endswith(b"\n") or checksum != b"%08x" % crc32(rest) or sequence != b"%d" % number:
            return
        yield text, len(line)


def _texts(path: Path) -> Iterator[bytes]:
    with suppress(FileNotFoundError), path.open("rb") as lines:
        yield from (text for text, _ in _undamaged(lines))


def _parsed(texts: Iterable[bytes]) -> list[Json]:
    """Parse the entries in batches. Those of a batch share their keys' strings, which halves a large run's memory."""
    batches = batched(texts, _BATCH, strict=False)
    return [convert_entry(entry) for batch in batches for entry in json.loads(b"[%b]" % b",".join(batch))]


def _set_aside(path: Path, rest: bytes) -> Path:
    """Save the damaged lines on disk, before the journal is truncated."""
    taken = len(list(path.parent.glob(f"{path.name}.damaged-*")))
    aside = path.with_name(f"{path.name}.damaged-{taken + 1}")
    file = os.open(aside, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
    with os.fdopen(file, "wb") as stream:
        stream.write(rest)
        stream.flush()
        os.fsync(file)
    sync(path.parent)
    return aside
