"""Package family `apt`: .deb packages of a release, and a signed repository laid out like pkgs.k8s.io."""

import os
import shutil
import tempfile
from pathlib import Path

from tests.lab import keys
from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.minors import Release
from tests.lab.place import Place
from tests.lab.recipes import packages
from tests.lab.spec import GATEWAY, REPOSITORY_PORT, Spec
from tests.lab.versions import Version

ROOT: tuple[str, ...] = ()
FINISH = ""
INSTALL = (Path(__file__).parent / "files/apt-install.sh").read_text()
KEYRING = "etc/apt/keyrings/kubernetes-apt-keyring.gpg"
REVISION = "1.1"
CONTROL = """\
Package: {name}
Version: {version}
Architecture: amd64
Maintainer: lab <lab@example.invalid>
Section: admin
Priority: optional
Description: {name} {version}, built for the lab
"""


def build(cache: Cache, release: Release, root: Path) -> Path:
    """Build the packages of a release."""
    wanted = packages.of(release, root, "deb")
    inputs = {"control": CONTROL, "revision": REVISION, **{package.name: package.inputs(cache) for package in wanted}}

    def make(folder: Path) -> None:
        for package in wanted:
            _deb(folder, package)

    return cache.folder(f"debs-{release.version}", inputs, make)


def repository(version: Version) -> str:
    """The address of a minor's repository."""
    return f"http://{GATEWAY}:{REPOSITORY_PORT}/core:/stable:/{version.minor_name}/deb/"


def files(place: Place, spec: Spec) -> dict[str, bytes]:
    """A node's files: apt's source for the repository, and its key."""
    source = f"deb [signed-by=/{KEYRING}] {repository(spec.version)} /\n"
    return {"etc/apt/sources.list.d/kubernetes.list": source.encode(), KEYRING: keys.keyring(place).read_bytes()}


def publish(place: Place, version: Version, debs: Path) -> None:
    """Add a version's packages to the repository of its minor."""
    folder = place.www / "core:" / "stable:" / version.minor_name / "deb"
    (folder / "amd64").mkdir(parents=True, exist_ok=True)
    for deb in debs.iterdir():
        offered = folder / "amd64" / deb.name
        if not offered.exists():
            os.link(deb, offered)
    (folder / "Packages").write_text(run(["apt-ftparchive", "packages", "."], cwd=folder).out)
    options = ["-o", "APT::FTPArchive::Release::Suite=deb", "-o", "APT::FTPArchive::Release::Architectures=amd64"]
    (folder / "Release").unlink(missing_ok=True)
    (folder / "Release").write_text(run(["apt-ftparchive", *options, "release", "."], cwd=folder).out)
    keys.sign(place, folder / "Release")
    shutil.copy(keys.armored(place), folder / "Release.key")


def _deb(folder: Path, package: packages.Package) -> None:
    version = f"{package.version}-{REVISION}"
    depends = ", ".join(f"{name} (>= {least})" if least else name for name, least in package.requires.items())
    with tempfile.TemporaryDirectory(dir=folder) as scratch:
        tree = Path(scratch)
        tree.chmod(0o755)
        package.install(tree)
        metadata = tree / "DEBIAN"
        metadata.mkdir()
        control = CONTROL.format(name=package.name, version=version)
        (metadata / "control").write_text(control + (f"Depends: {depends}\n" if depends else ""))
        if package.configuration:
            (metadata / "conffiles").write_text("".join(f"/{path}\n" for path in package.configuration))
        for name, script in package.scripts.items():
            (metadata / name).write_text(f"#!/bin/sh\n{script}\n")
            (metadata / name).chmod(0o755)
        deb = folder / f"{package.name}_{version}_amd64.deb"
        # without compression, as many nodes unpack each package and the network is only a bridge in memory
        run(["dpkg-deb", "-Znone", "--root-owner-group", "--build", tree, deb])
