"""Copies files from HTTPS servers into the directory. A file gets its name only once it is complete."""

import os
import re
import shutil
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from http import HTTPStatus
from http.client import HTTPException
from pathlib import Path
from ssl import SSLError
from typing import Any, BinaryIO, NamedTuple
from urllib.error import HTTPError, URLError

from kubectl_upgrade.model.errors import AccessError, PreflightError
from kubectl_upgrade.model.host.download_index import FILE_PATH, DownloadedFile
from kubectl_upgrade.world.downloads_directory import checksum_of

_STALL_SECONDS = 30
_PAUSES = (1, 4)
# the CDN of pkgs.k8s.io responds with 403 to a request for a missing file
_MISSING = {HTTPStatus.FORBIDDEN, HTTPStatus.NOT_FOUND}
RETRY = "run the same command again; it keeps the files that are complete"


class NotPublishedError(PreflightError):
    """A source lacks a file, a package or an image."""

    def __init__(self, message: str) -> None:
        fix = "check that the release exists and that your proxy allows it; a mirror needs the signed index too"
        super().__init__(message, fix)


class Checksum(NamedTuple):
    """What a source has published for a file."""

    algorithm: str
    value: str


class _OnlyHttps(urllib.request.HTTPRedirectHandler):
    def redirect_request(self, *args: Any) -> urllib.request.Request | None:
        if not args[-1].startswith("https://"):
            raise AccessError(f"{args[0].full_url} redirects to {args[-1]}, which is not HTTPS", "use another source")
        return super().redirect_request(*args)


@dataclass(slots=True)
class Files:
    """Downloads files into one directory, and collects their entries for its index in `listed`.

    In all methods, `path` is relative to the directory, and `identity` has further fields of the file's entry: its
    `name`, `version` and `architecture`.
    """

    directory: Path
    report: Callable[[str], None]
    """shows a line of progress"""
    listed: dict[str, DownloadedFile] = field(default_factory=dict)

    def local(self, path: str) -> Path:
        """Where a file belongs. Paths come from plans and from repositories, so they are not trusted."""
        target = self.directory.resolve() / path
        if not re.fullmatch(FILE_PATH, path) or target.resolve() != target:
            fix = "use a stable release, and a directory without symbolic links"
            raise PreflightError(f"{path!r} is not allowed as a path in {self.directory}", fix)
        return target

    def add(self, path: str, **identity: str) -> None:
        """List a complete file in the index."""
        local = self.local(path)
        self.listed[path] = DownloadedFile(path=path, size=local.stat().st_size, sha256=checksum_of(local), **identity)

    def fetch(self, url: str, path: str, checksum: Checksum | None = None, **identity: str) -> Path:
        """Download and list a file. One that already has the checksum is kept."""
        local = self.local(path)
        if not (checksum and local.is_file() and checksum_of(local, checksum.algorithm) == checksum.value):
            self.report(f"downloading {url}")
            with writing(local) as file:
                _copy_with_retries(url, file)
                file.flush()
                if checksum and checksum_of(Path(file.name), checksum.algorithm) != checksum.value:
                    raise AccessError(f"{url} does not have the checksum that its source has published", RETRY)
        self.add(path, **identity)
        return local

    def fetch_verified(self, url: str, path: str, **identity: str) -> Path:
        """Download URL.sha256 or URL.sha512, and then the file, which must match it. Returns the file's local path.

        As on a node, the checksum file may have only the hash, or the output of sha256sum.
        """
        for algorithm in ("sha256", "sha512"):
            try:
                published = self.fetch(f"{url}.{algorithm}", f"{path}.{algorithm}", None, **identity)
            except NotPublishedError:
                continue
            value = "".join(published.read_text(errors="replace").lower().split()[:1])
            return self.fetch(url, path, Checksum(algorithm, value), **identity)
        raise NotPublishedError(f"neither {url}.sha256 nor {url}.sha512 exists")


@contextmanager
def writing(path: Path) -> Iterator[BinaryIO]:
    """Open a temporary file, and rename it to `path` if the block succeeds."""
    partial = path.with_name(f"{path.name}.partial")
    path.parent.mkdir(parents=True, exist_ok=True)
    partial.unlink(missing_ok=True)
    try:
        with partial.open("xb") as file:
            yield file
            file.flush()
            os.fsync(file.fileno())
        partial.replace(path)
    finally:
        partial.unlink(missing_ok=True)


def _copy_with_retries(url: str, file: BinaryIO) -> None:
    for pause in (0, *_PAUSES):
        time.sleep(pause)  # noqa: TID251 - a download has no World, and is never simulated
        failure = _copy(url, file)
        if not failure:
            return
    fix = f"check the network, $HTTPS_PROXY and, for a private CA, $SSL_CERT_FILE; then {RETRY}"
    raise AccessError(f"cannot download {url}: {failure}", fix)


def _copy(url: str, file: BinaryIO) -> str:
    """Download the URL into the file once. Returns "" on success, or the reason of a failure that is worth a retry.

    urllib reads the usual proxy variables.
    """
    opener = urllib.request.build_opener(_OnlyHttps)
    opener.addheaders = [("User-Agent", "kubectl-upgrade-cp")]
    file.seek(0)
    file.truncate()
    try:
        with opener.open(url, timeout=_STALL_SECONDS) as response:
            shutil.copyfileobj(response, file)
            if getattr(response, "length", None):
                return "the connection was closed before the end of the file"
    except HTTPError as error:
        error.close()
        if error.code in _MISSING:
            raise NotPublishedError(f"cannot download {url}: {error}") from error
        return str(error)
    except URLError as error:
        if isinstance(error.reason, FileNotFoundError):
            raise NotPublishedError(f"{url} does not exist") from error
        return str(error.reason)
    except (HTTPException, ConnectionError, TimeoutError, SSLError) as error:
        return str(error)
    return ""
