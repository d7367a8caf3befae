"""Copies a part of a package repository. Its signed index stays unchanged, so nodes verify it as usual.

Kubernetes has one repository for each minor version, which is called `line` here, such as `v1.35`.
"""

import gzip
import lzma
import re
import shutil
import subprocess
import time
import zlib
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from email.parser import HeaderParser
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree as ET

from kubectl_upgrade.downloader.files import Checksum, Files, NotPublishedError
from kubectl_upgrade.facts.hosts.openpgp import dearmored, signing_keys
from kubectl_upgrade.model.errors import AccessError, PreflightError, UsageError
from kubectl_upgrade.model.host.repository_key import SigningKey
from kubectl_upgrade.rules import known_minors
from kubectl_upgrade.text.formatting import natural_sort_key
from kubectl_upgrade.text.parse_errors import ParseError, parse_failure

_KEYS = {"deb": "Release.key", "rpm": "repodata/repomd.xml.key"}
_SIGNATURES = {"deb": "InRelease", "rpm": "repodata/repomd.xml.asc"}
# where a package manager's name differs from Kubernetes'
_ARCHITECTURES = {"ppc64el": "ppc64le", "x86_64": "amd64", "aarch64": "arm64"}
# a line of InRelease that names a package list: ` SHA256 SIZE Packages.gz`
_PACKAGE_LISTS = re.compile(r"^ ([0-9a-f]{64}) +[0-9]+ (Packages(?:\.gz|\.xz|\.zst)?)$", re.MULTILINE)
_MALFORMED = (ValueError, LookupError, EOFError, ET.ParseError, gzip.BadGzipFile, zlib.error, lzma.LZMAError)


class _Package(NamedTuple):
    name: str
    revision: str
    architecture: str
    path: str
    checksum: Checksum


@dataclass(slots=True)
class Repositories:
    """The repositories of all minor versions, for one kind of package: `deb` or `rpm`."""

    files: Files
    url_template: str
    kind: str
    _indexes: dict[str, list[_Package]] = field(default_factory=dict)

    def fetch_package(self, line: str, name: str, version: str, architecture: str) -> None:
        """Download the newest revision of a package's version, which may be `latest`.

        For the kubelet, download all revisions, because any of them may be the installed one.
        """
        offered = [
            package
            for package in self._index(line)
            if (package.name, _ARCHITECTURES.get(package.architecture, package.architecture)) == (name, architecture)
            and version in {"latest", package.revision.rpartition("-")[0]}
        ]
        if not offered:
            raise NotPublishedError(f"{self._url(line, '')} has no {name} {version} for {architecture}")
        if name != "kubelet":
            offered = [max(offered, key=lambda package: natural_sort_key(package.revision))]
        for package in offered:
            self._fetch(
                line, package.path, package.checksum, name=name, version=package.revision, architecture=architecture
            )

    def fetch_newest_key(self) -> None:
        """Download the signing key of the newest repository: those of old minors do not get its new expiry dates."""
        for minor in reversed(known_minors()):
            with suppress(NotPublishedError):
                self.files.fetch(self._url(f"v{minor}", _KEYS[self.kind]), f"{self.kind}/newest/key")
                return

    def check_keys(self) -> None:
        """Report the signing keys. Raises PreflightError if the nodes would reject the target's repository."""
        now, lines = time.time(), sorted(self._indexes, key=natural_sort_key)  # noqa: TID251 - a download has no World
        fix = f"update the index and {_KEYS[self.kind]} of your mirror, or ask the publisher for a valid key"
        for line in lines:
            key = self._signing_key(line)
            state = f"the key {key.fingerprint}, which {key.expiry(now)}" if key else "a key that it does not publish"
            message = f"{self._url(line, '')} is signed with {state}"
            # some versions of rpm accept an expired key
            if line == lines[-1] and (key is None or (self.kind == "deb" and key.valid_until <= now)):
                raise PreflightError(f"the nodes would reject the packages, because {message}", fix)
            self.files.report(message if key and not key.expires_soon(now) else f"warning: {message}; {fix}")

    def _signing_key(self, line: str) -> SigningKey | None:
        """The published key that has signed the index, with the latest expiry date that the nodes will get."""
        signature = self.files.local(f"{self.kind}/{line}/{_SIGNATURES[self.kind]}")
        own = _signers(self.files.local(f"{self.kind}/{line}/{_KEYS[self.kind]}"), signature)
        renewed = _signers(self.files.local(f"{self.kind}/newest/key"), signature)
        return max((*own, *renewed), key=lambda key: key.valid_until) if own else None

    def _index(self, line: str) -> list[_Package]:
        """Return the packages of a repository. The first call downloads its index and its key."""
        if line not in self._indexes:
            read = self._read_deb_index if self.kind == "deb" else self._read_rpm_index
            try:
                packages = list(read(line))
            except _MALFORMED as error:
                message = f"{self._url(line, '')} has an invalid package index: {parse_failure(error)}"
                raise AccessError(message, "check your proxy, and the setting packagesUrl") from error
            self._fetch(line, _KEYS[self.kind])
            self._indexes[line] = packages
        return self._indexes[line]

    def _read_deb_index(self, line: str) -> Iterator[_Package]:
        listed = _PACKAGE_LISTS.findall(self._fetch(line, _SIGNATURES["deb"]).read_text(encoding="utf-8"))
        lists = [self._fetch(line, name, Checksum("sha256", value)) for value, name in listed]
        if not lists:
            raise ParseError("InRelease does not list the file Packages")
        for paragraph in _decompressed(min(lists)).decode().strip().split("\n\n"):
            entry = dict(HeaderParser().parsestr(paragraph))
            checksum = Checksum("sha256", entry["SHA256"])
            yield _Package(entry["Package"], entry["Version"], entry["Architecture"], entry["Filename"], checksum)

    def _read_rpm_index(self, line: str) -> Iterator[_Package]:
        parts = {}
        for part in _xml(self._fetch(line, "repodata/repomd.xml")).iterfind("{*}data"):
            if not part.attrib["type"].endswith("_db"):  # only yum 3 reads these
                parts[part.attrib["type"]] = self._fetch(line, *_rpm_file(part))
        self._fetch(line, _SIGNATURES["rpm"])
        for package in _xml(parts["primary"]).iterfind("{*}package"):
            version = package.findall("{*}version")[0].attrib
            name, architecture = package.findtext("{*}name", ""), package.findtext("{*}arch", "")
            yield _Package(name, f"{version['ver']}-{version['rel']}", architecture, *_rpm_file(package))

    def _fetch(self, line: str, path: str, checksum: Checksum | None = None, **identity: str) -> Path:
        path = path.removeprefix("./")
        return self.files.fetch(self._url(line, path), f"{self.kind}/{line}/{path}", checksum, **identity)

    def _url(self, line: str, path: str) -> str:
        return f"{self.url_template.rstrip('/').replace('{minor}', line.removeprefix('v'))}/{self.kind}/{path}"


def _signers(keyring: Path, signature: Path) -> tuple[SigningKey, ...]:
    """Return the keys in the keyring that made the signature; none if the file is no keyring, such as an error page."""
    with suppress(ValueError, IndexError, FileNotFoundError):
        return signing_keys(dearmored(keyring.read_bytes()), dearmored(signature.read_bytes()))
    return ()


def _rpm_file(entry: ET.Element) -> tuple[str, Checksum]:
    checksum = entry.findall("{*}checksum")[0]
    if (algorithm := checksum.attrib["type"]) not in {"sha256", "sha384", "sha512"}:
        raise ParseError(f"it uses the checksum {algorithm}")
    return entry.findall("{*}location")[0].attrib["href"], Checksum(algorithm, checksum.text or "")


def _xml(path: Path) -> ET.Element:
    return ET.fromstring(_decompressed(path))  # noqa: S314 - it loads no external entities, and expat limits the others


def _decompressed(path: Path) -> bytes:
    if path.suffix == ".gz":
        return gzip.decompress(path.read_bytes())
    if path.suffix == ".xz":
        return lzma.decompress(path.read_bytes())
    if path.suffix != ".zst":
        return path.read_bytes()
    if not (zstd := shutil.which("zstd")):
        raise UsageError(f"zstd is needed to read {path}", "install the package zstd, then run the same command again")
    return subprocess.run([zstd, "-dc", path], capture_output=True, check=False).stdout  # noqa: S603 - an absolute path
