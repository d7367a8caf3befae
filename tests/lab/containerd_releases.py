"""containerd 2.3 as a package and as a tarball. `python -m tests.lab.containerd_releases` only builds it."""

import hashlib
import shutil
import tarfile
from pathlib import Path

from tests.lab import debs, like_ubuntu, maintenance
from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.lab import Lab
from tests.lab.spec import Spec

MODULE = Path(__file__).parent / "containerd-2.3"
OLD, NEW = "1.6.20", "2.3.8"
TARBALL = "containerd-{version}-linux-{arch}.tar.gz"
# as in Docker's package
PACKAGED_CONFIG = 'disabled_plugins = ["cri"]\n'


def binaries(cache: Cache) -> Path:
    """containerd, ctr and the shim of version NEW."""
    return like_ubuntu.containerd(cache, MODULE)


def tarball(cache: Cache, built: Path, version: str) -> Path:
    """A directory with the tarball of these binaries and its checksum, named as in containerd's releases."""

    def make(directory: Path) -> None:
        file = directory / TARBALL.format(version=version, arch="amd64")
        with tarfile.open(file, "w:gz", compresslevel=1) as archive:
            archive.add(built, "bin")
        Path(f"{file}.sha256sum").write_text(f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n")

    return cache.folder(f"tarball-containerd-{version}", {"binaries": cache.name(built)}, make)


def packages(cache: Cache) -> Path:
    """Debian's real package, and one of version NEW with the same scripts. Like upstream's, its unit has no
    LimitNOFILE.
    """
    built = binaries(cache)

    def make(directory: Path) -> None:
        tree = directory / "tree"
        run(["apt-get", "download", "containerd"], cwd=directory)
        run(["dpkg-deb", "--raw-extract", *directory.glob("*.deb"), tree])
        shutil.rmtree(tree / "usr")
        shutil.copytree(built, tree / "usr/bin")
        run(["sed", "-i", "/^LimitNOFILE/d", tree / "lib/systemd/system/containerd.service"])
        (tree / "etc/containerd/config.toml").write_text(PACKAGED_CONFIG)
        (tree / "DEBIAN/md5sums").unlink()
        (tree / "DEBIAN/control").write_text(debs.CONTROL.format(name="containerd", version=f"{NEW}-1"))
        run(["dpkg-deb", "-Znone", "--root-owner-group", "--build", tree, directory])
        shutil.rmtree(tree)

    return cache.folder("debs-containerd", {"binaries": cache.name(built), "config": PACKAGED_CONFIG}, make)


def offer_packages(lab: Lab) -> None:
    """Publish both packages in the security suite, as Ubuntu does with containerd 2."""
    directory = lab.place.www / maintenance.SUITE
    shutil.copytree(packages(lab.cache), directory, dirs_exist_ok=True)
    update = maintenance.publish(directory)
    for node in lab.nodes:
        lab.run(node.name, update)


if __name__ == "__main__":
    _cache = Lab(Spec()).cache
    packages(_cache)
    tarball(_cache, binaries(_cache), NEW)
    tarball(_cache, like_ubuntu.containerd(_cache), "2.2.1")
