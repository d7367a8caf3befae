"""Saves a file that a node sends after the helper's answer."""

import hashlib
import os
from pathlib import Path
from typing import BinaryIO

from kubectl_upgrade.model.errors import StepError

_CHUNK = 1 << 20
# bytes that login scripts may print before the answer
_LONGEST_HEAD = 65536


class Download:
    """Writes what follows the line with `mark` to `target`. Use it only once."""

    def __init__(self, target: Path, mark: bytes) -> None:
        self.head = b""
        """what came before the file, with the marked line at its end"""
        self.size = 0
        self._target = target
        self._mark = mark
        self._hash = hashlib.sha256()

    @property
    def sha256(self) -> str:
        return self._hash.hexdigest()

    def take(self, stream: BinaryIO) -> None:
        """Read `stream` to its end; StepError when the file cannot be written."""
        self.head = b""  # an attempt without the sudo password may have come first
        for line in iter(lambda: stream.readline(_LONGEST_HEAD), b""):
            self.head += line
            if line.startswith(self._mark) or len(self.head) > _LONGEST_HEAD:
                break
        try:
            with os.fdopen(os.open(self._target, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
                while chunk := stream.read(_CHUNK):
                    file.write(chunk)
                    self._hash.update(chunk)
                    self.size += len(chunk)
                file.flush()
                os.fsync(file.fileno())
        except OSError as error:
            raise StepError(
                f"writing {self._target}: {error.strerror}", "free some disk space, then run apply again"
            ) from error
