"""conda-forge's builds of Kubernetes releases, which the lab downloads instead of compiling them."""

import shutil
from collections.abc import Sequence
from pathlib import Path

from tests.lab.cache import Cache
from tests.lab.errors import LabError
from tests.lab.host import run
from tests.lab.versions import Version

# the newest build of each minor; conda-forge has none of v1.26 to v1.28, or after v1.34
RELEASES = tuple(map(Version.parse, ("1.29.4", "1.30.3", "1.31.4", "1.32.3", "1.33.4", "1.34.3")))
COMPONENTS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy")
BINARIES = ("kubeadm", "kubectl", "kubelet", *COMPONENTS)
# Some of these builds use no library, but still name the dynamic loader, so their images need it.
LOADER = Path("/lib64/ld-linux-x86-64.so.2")
INSTALL = "https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html"
LIMIT = 900


def download(cache: Cache, version: Version) -> Path:
    """A directory with the binaries of a release, and the loader."""
    packages = [f"kubernetes-{part}={version.number}" for part in ("server", "node", "client")]
    return binaries(cache, str(version), packages, BINARIES)


def binaries(cache: Cache, what: str, packages: Sequence[str], names: Sequence[str]) -> Path:
    """A directory with these binaries of the packages, and the loader."""

    def make(directory: Path) -> None:
        if not shutil.which("micromamba"):
            raise LabError(f"the lab downloads {what} with micromamba: install it ({INSTALL}) and put it on PATH")
        prefix = directory / "environment"
        channel = ("--override-channels", "--channel", "conda-forge")
        run(["micromamba", "create", "--yes", "--quiet", "--prefix", prefix, *channel, *packages], limit=LIMIT)
        for binary in (*(prefix / "bin" / name for name in names), LOADER):
            shutil.copy(binary, directory)
        shutil.rmtree(prefix)

    return cache.folder(f"conda-forge-{what}", {"packages": " ".join(packages)}, make)
