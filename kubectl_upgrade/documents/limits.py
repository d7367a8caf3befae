"""Limits for the files that a user names. They apply while reading, so a huge or endless file cannot exhaust memory."""

import errno
from collections.abc import Iterator
from pathlib import Path
from typing import IO, Any

import yaml

_MIB = 2**20
MAX_BYTES = 4 * _MIB
# these are enough for a kubeconfig with the certificates of 5,000 clusters
MAX_KUBECONFIG_BYTES = 32 * _MIB
_MAX_KUBECONFIG_VALUES = 200_000
_MAX_KUBECONFIG_DEPTH = 64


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


def load_limited(text: str | bytes, loader: type[yaml.CSafeLoader]) -> Iterator[Any]:
    """Load the documents of one of kubectl's files, which may use all of YAML.

    Each document is measured before it is built, because a value takes hundreds of bytes in memory. An alias counts as
    all the values that it stands for. Raises YAMLError for a document that is invalid or exceeds a limit.
    """
    documents = yaml.load_all(text, loader)
    values = 0
    anchored: dict[str | None, int] = {}
    unclosed: list[tuple[str | None, int]] = []
    for event in yaml.parse(text, loader):
        if isinstance(event, yaml.DocumentEndEvent):
            yield next(documents)
        elif isinstance(event, yaml.CollectionStartEvent):
            unclosed.append((event.anchor, values))
            values += 1
        elif isinstance(event, yaml.CollectionEndEvent):
            anchor, before = unclosed.pop()
            anchored[anchor] = values - before
        else:
            values += anchored.get(event.anchor, 1) if isinstance(event, yaml.AliasEvent) else 1
        if values > _MAX_KUBECONFIG_VALUES:
            raise yaml.YAMLError(f"the file has more than {_MAX_KUBECONFIG_VALUES} values")
        if len(unclosed) > _MAX_KUBECONFIG_DEPTH:
            raise yaml.YAMLError(f"the file has more than {_MAX_KUBECONFIG_DEPTH} levels of nesting")
