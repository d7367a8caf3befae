"""An expiring key of the Kubernetes repository, with real apt and keys that gpg made. The node itself has no gpg."""

from __future__ import annotations

import hashlib
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from kubectl_upgrade.facts.hosts.openpgp import signing_keys
from kubectl_upgrade.model.repository_key import SigningKey
from kubectl_upgrade.model.system import Offers
from tests.support.node.machine import Machine, Result
from tests.support.node.offers import ask, versions, written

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


@pytest.fixture(scope="module")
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


@pytest.fixture
def node(machine: Machine, publisher: Publisher) -> Machine:
    """A node that was set up by Kubernetes' guide, and whose copy of the key expired ten days ago."""
    machine.must("mkdir -p /signed /etc/apt/keyrings && cp -r /repo/core: /signed && rm -f /usr/bin/gpg /usr/bin/gpg2")
    machine.write(f"{SOURCE}.list", f"deb [signed-by={KEYRING}] {URL} /\n", 0o644)
    machine.file(KEYRING).write_bytes(publisher.copies["expired"])
    publisher.publish(machine, "extended")
    return machine


def refresh(node: Machine, line: str = "v1.35") -> Result:
    done = node.act("refresh-repository-key", line)
    assert done.code == 0, done.text
    return done


def apt_accepts(node: Machine) -> bool:
    return node.run("rm -rf /var/lib/apt/lists/*; apt-get -o APT::Update::Error-Mode=any update").code == 0


def offers(node: Machine) -> Offers:
    return ask(node, "v1.35")


def test_an_expired_key_that_can_be_refreshed_does_not_hide_the_versions(node: Machine, publisher: Publisher) -> None:
    assert not apt_accepts(node)
    before = written(node)
    found = offers(node)
    assert (versions(found), found.refused) == (["v1.35.4"], {})
    assert found.key is not None
    (fingerprint, _) = publisher.fingerprints("own")
    assert (found.key.keyring, found.key.line) == (KEYRING, "v1.35")
    assert found.key.current == SigningKey(fingerprint, NOW - 10 * DAY)
    assert found.key.refreshed == SigningKey(fingerprint, NOW + 700 * DAY)
    assert written(node) == before


def test_an_upgrade_works_after_the_refresh(node: Machine) -> None:
    refused = node.act("apt-fetch-packages", "1.35.4", "v1.35")
    assert refused.code == 1
    assert "the step refresh-repository-key" in refused.text
    node.must(f"chmod 664 {KEYRING}")
    assert f"Attention: refreshed the signing key in {KEYRING}" in refresh(node).text
    assert node.must(f"stat -c %a {KEYRING}; ls /etc/apt/keyrings | grep kubernetes") == "664\nkubernetes.gpg\n"
    assert apt_accepts(node)
    assert "has no update for the key" in refresh(node).text
    done = node.act("apt-install-kubeadm", "1.35.4", "v1.35")
    assert done.code == 0, done.text


@pytest.mark.parametrize("layout", ["armored", "embedded", "trusted.gpg.d", "link"])
def test_a_key_is_refreshed_wherever_apt_has_it(node: Machine, publisher: Publisher, layout: str) -> None:
    armored = publisher.armored("expired")
    stanza = f"Types: deb\nURIs: {URL}\nSuites: /\nSigned-By:"
    if layout == "armored":
        node.write("/etc/apt/keyrings/k8s.asc", armored, 0o644)
        node.write(f"{SOURCE}.sources", f"{stanza} /etc/apt/keyrings/k8s.asc\n", 0o644)
    elif layout == "embedded":
        block = "".join(f" {line or '.'}\n" for line in armored.splitlines())
        node.write(f"{SOURCE}.sources", f"{stanza}\n{block}Enabled: yes\n", 0o644)
    elif layout == "trusted.gpg.d":
        node.must(f"mv {KEYRING} /etc/apt/trusted.gpg.d/ && sed -i 's/\\[.*\\] //' {SOURCE}.list")
    else:
        node.must(f"mv {KEYRING} /usr/share/keyrings/k8s.gpg && ln -s /usr/share/keyrings/k8s.gpg {KEYRING}")
    node.must(f"[ ! -e {SOURCE}.sources ] || rm {SOURCE}.list")
    assert not apt_accepts(node)
    assert versions(offers(node)) == ["v1.35.4"]
    refresh(node)
    assert apt_accepts(node)
    assert "has no update for the key" in refresh(node).text
    assert node.file(KEYRING).is_symlink() == (layout == "link")


@pytest.mark.parametrize("copies", [("extended", "other"), ("other", "extended"), ("subkey",)], ids="+".join)
def test_a_key_that_comes_along_is_never_trusted(node: Machine, publisher: Publisher, copies: tuple[str, ...]) -> None:
    publisher.publish(node, *copies)
    refresh(node)
    assert apt_accepts(node)
    listed = publisher.gpg("--with-colons", "--show-keys", stdin=node.file(KEYRING).read_bytes()).decode()
    assert [line[:3] for line in listed.splitlines() if line[:3] in {"pub", "sub"}] == ["pub"]
    signer = publisher.fingerprints("other" if "other" in copies else "own")[-1]
    publisher.publish(node, *copies, signer=signer)
    assert "v1.35" in offers(node).refused
    refresh(node)
    assert not apt_accepts(node)


def test_another_fingerprint_changes_nothing(node: Machine, publisher: Publisher) -> None:
    (other,) = publisher.fingerprints("other")
    publisher.publish(node, "other", signer=other)
    found = offers(node)
    assert found.key is not None
    assert found.key.untrusted == (other,)
    assert other in found.why_not("v1.35")
    assert "has no update for the key" in refresh(node).text
    assert node.file(KEYRING).read_bytes() == publisher.copies["expired"]


def test_an_outdated_copy_does_not_shorten_the_validity(node: Machine, publisher: Publisher) -> None:
    node.file(KEYRING).write_bytes(publisher.copies["extended"])
    refresh(node, "v1.34")
    assert apt_accepts(node)
    assert [key.expires for key in signing_keys(node.file(KEYRING).read_bytes())] == [NOW + 700 * DAY]


@pytest.mark.parametrize("fault", ["revoked", "forged"])
def test_a_keyring_that_apt_refuses_is_not_installed(node: Machine, publisher: Publisher, fault: str) -> None:
    if fault == "revoked":
        node.file(KEYRING).write_bytes(publisher.copies["revoked"])
    else:
        extended = publisher.copies["extended"]
        node.file("/signed/core:/stable:/v1.35/deb/Release.key").write_bytes(extended[:-8] + bytes(8))
    before = node.file(KEYRING).read_bytes()
    done = node.act("refresh-repository-key", "v1.35")
    assert done.code == 1, done.text
    assert node.file(KEYRING).read_bytes() == before


@pytest.mark.parametrize("content", [None, b"<html>not found</html>\n", b"\x99\x01\x0d\x04truncated"])
def test_a_mirror_without_a_usable_key_file_still_works(
    node: Machine, publisher: Publisher, content: bytes | None
) -> None:
    node.file(KEYRING).write_bytes(publisher.copies["expiring"])
    for file in node.file("/signed").rglob("Release.key"):
        file.unlink() if content is None else file.write_bytes(content)
    found = offers(node)
    assert "v1.35.4" in versions(found)
    assert found.key is not None
    assert (found.key.current.expires, found.key.published) == (NOW + 3 * DAY, ())
    refresh(node)
    assert node.file(KEYRING).read_bytes() == publisher.copies["expiring"]


def test_a_source_without_a_key_is_left_alone(machine: Machine) -> None:
    assert offers(machine).key is None
    assert "nothing to refresh" in refresh(machine).text
