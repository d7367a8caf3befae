"""Limits for the files that a user names. They apply while reading, so a huge or endless file cannot exhaust memory."""

import errno
from pathlib import Path
from typing import IO

_MIB = 2**20
MAX_BYTES = 4 * _MIB
# enough for a kubeconfig with the certificates of 5,000 clusters
MAX_KUBECONFIG_BYTES = 32 * _MIB


class TooLargeError(OSError):
    """The file exceeds its limit. Callers can report it like any other error of reading a file."""


def read_limited(source: Path | IO[bytes], limit: int = MAX_BYTES) -> bytes:
    """Read a file, pipe or device to its end. Raises TooLargeError as soon as it has more than `limit` bytes."""
    if isinstance(source, Path):
        with source.open("rb") as stream:
            return read_limited(stream, limit)
    data = source.read(limit + 1)
    if len(data) > limit:
        name = getattr(source, "name", None)
        raise TooLargeError(errno.EFBIG, f"the file is larger than {limit // _MIB} MiB", name)
    return data
