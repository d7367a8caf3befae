"""Gives a running lab the apt configuration of a cluster that was built from a tutorial some time ago."""

import shlex
import tempfile
from datetime import UTC, datetime, timedelta
from pathlib import Path

from tests.lab import debs
from tests.lab.host import run
from tests.lab.lab import Lab
from tests.lab.versions import Version

_SIGNER = "tutorial@example.invalid"
_ON_NODES = """
set -eu
apt-mark unhold kubeadm kubelet kubectl
printf %s {sources} >/etc/apt/sources.list.d/kubernetes.list
curl -fsS -o /{keyring} {repository}expired.gpg
output=$(apt-get -q update 2>&1) || true
echo "$output" | grep EXPKEYSIG || {{ echo "apt did not reject the key: $output"; exit 1; }}
"""


def use_tutorial_packages(lab: Lab) -> str:
    """Remove the holds, put every published minor into the nodes' sources, and let the signing key expire.

    The nodes and these repositories have the expired copy. Returns the later minor that has the renewed one. The key
    is not the lab's own, so call this after the last `publish`.
    """
    minors = lab.place.www / "core:" / "stable:"
    versions = sorted(Version(1, int(index.parts[-3].split(".")[1]), 0) for index in minors.glob("*/deb/Release"))
    later = Version(1, versions[-1].minor + 2, 0).minor_name
    _sign_with_expired_key([minors / version.minor_name / "deb" for version in versions], minors / later / "deb")
    sources = "".join(f"deb [signed-by=/{debs.KEYRING}] {debs.repository(version)} /\n" for version in versions)
    script = _ON_NODES.format(
        sources=shlex.quote(sources), keyring=debs.KEYRING, repository=debs.repository(versions[0])
    )
    for node in lab.nodes:
        lab.run(node.name, script)
    return later


def _sign_with_expired_key(repositories: list[Path], later: Path) -> None:
    """Only signatures and keys are written. The packages are hard links into the shared cache."""
    with tempfile.TemporaryDirectory() as home:

        def gpg(days_ago: int, *words: str | Path) -> str:
            at = f"--faked-system-time={datetime.now(UTC) - timedelta(days=days_ago):%Y%m%dT%H%M%S}"
            return run(["gpg", "--homedir", home, "--batch", "--yes", "--quiet", "--passphrase=", at, *words]).out

        try:
            gpg(400, "--quick-generate-key", _SIGNER, "rsa2048", "sign", "390d")
            for directory in repositories:
                gpg(60, "--output", directory / "InRelease", "--clearsign", directory / "Release")
                gpg(60, "--output", directory / "Release.gpg", "--armor", "--detach-sign", directory / "Release")
                gpg(60, "--output", directory / "Release.key", "--armor", "--export")
                gpg(60, "--output", directory / "expired.gpg", "--export")
            fingerprint = gpg(20, "--with-colons", "--list-keys").partition("\nfpr:")[2].split(":")[8]
            gpg(20, "--quick-set-expire", fingerprint, "2y")
            later.mkdir(parents=True, exist_ok=True)
            gpg(0, "--output", later / "Release.key", "--armor", "--export")
        finally:
            run(["gpgconf", "--homedir", home, "--kill", "all"], check=False)
