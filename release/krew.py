"""Writes the manifest for krew, with the platforms that have an archive in dist/."""

import sys
from collections.abc import Iterable
from hashlib import sha256
from pathlib import Path
from string import Template

from kubectl_upgrade import __version__
from release.address import repository_url

ROOT = Path(__file__).parents[1]
TEMPLATE = ROOT / "krew/template.yaml"
# krew requires that the file has the plugin's name.
MANIFEST = ROOT / "krew/upgrade-cp.yaml"
# Outside of a release, the manifest only works with `krew install --archive`. This domain never resolves (RFC 2606).
_UNPUBLISHED = "https://unpublished.invalid"


def manifest(archives: Iterable[Path]) -> str:
    """Fill in the template for these archives. Their names contain the platform, as in NAME_linux_amd64.tar.gz."""
    head, platforms, platform = TEMPLATE.read_text().partition("  platforms:\n")
    repository = repository_url() or _UNPUBLISHED
    text = Template(head).substitute(version=__version__, homepage=repository_url()) + platforms
    for archive in sorted(archives):
        system, architecture = archive.name.removesuffix(".tar.gz").split("_")[-2:]
        text += Template(platform).substitute(
            version=__version__,
            repository=repository,
            os=system,
            arch=architecture,
            archive=archive.name,
            sha256=sha256(archive.read_bytes()).hexdigest(),
        )
    return text


if __name__ == "__main__":
    found = sorted((ROOT / "dist").glob("kubectl-upgrade_cp_*.tar.gz"))
    MANIFEST.write_text(manifest(found))
    sys.stdout.write(f"{MANIFEST.relative_to(ROOT)}: {', '.join(file.name for file in found)}\n")
