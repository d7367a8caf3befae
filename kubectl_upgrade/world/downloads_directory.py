"""Reads and verifies the directory that `download` has filled. Modes and files outside its index do not matter."""

import asyncio
import hashlib
import re
from pathlib import Path

import msgspec

from kubectl_upgrade.model.errors import PlanError, PreflightError, UsageError
from kubectl_upgrade.model.host.download_index import (
    FILE_PATH,
    INDEX_FILE,
    INDEX_FORMAT,
    DownloadedFile,
    DownloadIndex,
    VerifiedDownloads,
)
from kubectl_upgrade.text.formatting import some_of
from kubectl_upgrade.world import Downloads
from kubectl_upgrade.world.ownership import is_ours
from kubectl_upgrade.world.pending import track_wait

_LARGEST_INDEX = 4 << 20
_COPY_AGAIN = "copy the directory again from the machine on which `download` has finished"


class DownloadsDirectory(Downloads):
    """`restricted_sudo`: the nodes run an installed bundle, which refuses uploads."""

    def __init__(self, directory: Path, *, restricted_sudo: bool = False) -> None:
        self._directory = directory
        self._restricted_sudo = restricted_sudo
        self._verified: VerifiedDownloads | None = None

    async def verify(self, pinned: str = "") -> VerifiedDownloads:
        if self._restricted_sudo:
            raise UsageError(
                "--downloads-dir cannot be used with --ssh-bundle installed: uploads would let the restricted user run "
                "anything as root",
                fix="log in as a user with full sudo and --ssh-bundle uploaded, or use a mirror",
            )
        verified = self._verified = self._verified or await self._read()
        if pinned not in {"", verified.digest}:
            raise PlanError(
                f"the plan needs the downloads with the digest {pinned}, but {self._directory} has {verified.digest}",
                fix="pass the directory with which the plan was created, or create a new plan",
            )
        return verified

    def path(self, file: DownloadedFile) -> Path:
        return self._directory / file.path

    async def _read(self) -> VerifiedDownloads:
        digest, index = read_index(self._directory)
        problems = []
        with track_wait(f"verifying the files in {self._directory}", None, routine=True):
            for file in index.files:
                await asyncio.sleep(0)  # for progress and signals; nothing else runs this early
                if problem := damage_of(self._directory, file):
                    problems.append(f"{file.path} {problem}")
        if problems:
            raise PreflightError(f"{self._directory} is damaged: {some_of(problems, 10)}", fix=_COPY_AGAIN)
        is_private = all(is_ours(path.stat()) for path in (self._directory, self._directory / INDEX_FILE))
        return VerifiedDownloads(digest=digest, index=index, writable_by_others=not is_private)


def index_digest(index: DownloadIndex) -> str:
    """Hash the parsed index, so that line endings and a byte order mark in its file do not change the digest."""
    return f"sha256:{hashlib.sha256(msgspec.json.encode(index, order='sorted')).hexdigest()}"


def read_index(directory: Path) -> tuple[str, DownloadIndex]:
    """The digest and the index. Raises PreflightError if it is missing or invalid."""
    path = directory / INDEX_FILE
    try:
        with path.open("rb") as file:
            index = msgspec.json.decode(file.read(_LARGEST_INDEX).decode("utf-8-sig"), type=DownloadIndex)
    except OSError as error:
        fix = f"check --downloads-dir; `download` writes {INDEX_FILE} last, so run it again if it was interrupted"
        raise PreflightError(f"cannot read {path}: {error.strerror}", fix) from error
    except UnicodeError as error:
        raise PreflightError(f"{path} is damaged: it is not UTF-8", _COPY_AGAIN) from error
    except msgspec.DecodeError as error:
        raise PreflightError(f"{path} is damaged: {error}", _COPY_AGAIN) from error
    if index.format != INDEX_FORMAT or not index.files:
        fix = "check the directory, and use the same version of upgrade-cp on both machines"
        raise PreflightError(f"{path} is not an index of the format {INDEX_FORMAT}", fix)
    for entry in index.files:
        if not re.fullmatch(FILE_PATH, entry.path):
            raise PreflightError(f"{path} has the invalid path {entry.path!r}", _COPY_AGAIN)
    return index_digest(index), index


def damage_of(directory: Path, file: DownloadedFile) -> str:
    """How a file differs from its entry in the index; empty if it does not."""
    path = directory.resolve() / file.path
    try:
        if not path.is_file():
            return "is missing"
        if path.resolve() != path:
            return "is behind a symbolic link"
        if (size := path.stat().st_size) != file.size:
            return f"has {size} bytes instead of {file.size}"
        return "" if checksum_of(path) == file.sha256 else "has changed"
    except OSError as error:
        return f"cannot be read ({error.strerror})"


def checksum_of(path: Path, algorithm: str = "sha256") -> str:
    """Return the hash of a file in hexadecimal digits."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, algorithm).hexdigest()
