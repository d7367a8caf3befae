"""The publisher of a signed repository. All dates of its keys are relative to the real clock."""

import hashlib
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.support.node.machine import Machine

DAY = 86_400
NOW = int(time.time())  # noqa: TID251 - apt uses the real clock
CREATED = NOW - 400 * DAY
SOURCE = "/etc/apt/sources.list.d/kubernetes"
URL = "file:/signed/core:/stable:/v1.34/deb/"
KEYRING = "/etc/apt/keyrings/kubernetes.gpg"


@dataclass(frozen=True)
class Publisher:
    """Has the secret keys of `own`, the repository's key, and of `other`."""

    home: Path
    copies: dict[str, bytes]
    """binary exports: `expired`, `expiring`, `extended`, `subkey` and `revoked` of the own key, and `other`"""

    def gpg(self, *words: str, at: int = NOW, stdin: bytes = b"") -> bytes:
        options = ["--batch", "--quiet", "--passphrase=", f"--homedir={self.home}", f"--faked-system-time={at}!"]
        return subprocess.run(
            ["gpg", *options, *words], input=stdin, check=True, capture_output=True, timeout=60
        ).stdout

    def fingerprints(self, name: str) -> list[str]:
        listed = self.gpg("--with-colons", "--list-keys", f"{name}@example.invalid").decode()
        return [line.split(":")[9] for line in listed.splitlines() if line.startswith("fpr:")]

    def armored(self, *copies: str) -> str:
        text = self.gpg("--enarmor", stdin=b"".join(self.copies[copy] for copy in copies)).decode()
        return text.replace("ARMORED FILE", "PUBLIC KEY BLOCK")

    def publish(self, node: Machine, *copies: str, signer: str = "") -> None:
        """Sign the repositories. That of v1.35 has these copies in Release.key; that of v1.34 is outdated."""
        for line, keys in (("v1.34", ("expired",)), ("v1.35", copies)):
            directory = node.file(f"/signed/core:/stable:/{line}/deb")
            index = (directory / "Packages").read_bytes()
            date = time.strftime("%a, %d %b %Y %H:%M:%S UTC", time.gmtime(NOW - DAY))
            release = f"Date: {date}\nSHA256:\n {hashlib.sha256(index).hexdigest()} {len(index)} Packages\n"
            user = f"--local-user={signer or self.fingerprints('own')[0]}!"
            (directory / "InRelease").write_bytes(self.gpg(user, "--clearsign", stdin=release.encode()))
            (directory / "Release.key").write_text(self.armored(*keys))


@pytest.fixture(scope="session")
def publisher(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Publisher]:
    made = Publisher(tmp_path_factory.mktemp("gpg"), {})
    try:
        for name, days in (("own", "390d"), ("other", "never")):
            made.gpg("--quick-generate-key", f"{name}@example.invalid", "rsa2048", "sign", days, at=CREATED)
        (own,) = made.fingerprints("own")
        made.copies.update(expired=made.gpg("--export", own), other=made.gpg("--export", "other@example.invalid"))
        for copy, ago, days in (("expiring", 30, "33d"), ("extended", 20, "720d")):
            made.gpg("--quick-set-expire", own, days, at=NOW - ago * DAY)
            made.copies[copy] = made.gpg("--export", own)
        made.gpg("--quick-add-key", own, "rsa2048", "sign", "never", at=NOW - 10 * DAY)
        made.copies["subkey"] = made.gpg("--export", own)
        certificate = (made.home / f"openpgp-revocs.d/{own}.rev").read_bytes().partition(b":-----BEGIN")[2]
        revocation = made.gpg("--dearmor", stdin=b"-----BEGIN" + certificate)
        expiring = made.copies["expiring"]
        key_size = 3 + int.from_bytes(expiring[1:3])
        made.copies["revoked"] = expiring[:key_size] + revocation + expiring[key_size:]
        yield made
    finally:
        subprocess.run(["gpgconf", f"--homedir={made.home}", "--kill", "all"], check=True, timeout=60)
