"""Provides the binaries of a Kubernetes release: conda-forge's, or compiled from minors/v1.N/{kubernetes,etcd}/go.mod.

Not every patch of etcd and CoreDNS is published as a module. So another patch of its minor may be linked with the
version that kubeadm asks for, and etcdctl and etcdutl are the newest patches, in etcdctl/v3.N. All minors share one
CoreDNS, in coredns/, whose image gets the tag that kubeadm asks for.
"""

import json
import os
import re
from dataclasses import dataclass
from pathlib import Path

from tests.lab import conda_forge
from tests.lab.cache import Cache
from tests.lab.errors import LabError
from tests.lab.host import run
from tests.lab.namespaces import machine_network
from tests.lab.versions import Version

MINORS = Path(__file__).parent / "minors"
# Most scenarios upgrade to this minor. Helper programs are built with its module, so that they share compiled packages.
USUAL = "v1.37"
USUAL_MODULE = MINORS / USUAL / "kubernetes"
ETCDCTL = Path(__file__).parent / "etcdctl"
COREDNS = Path(__file__).parent / "coredns"
CRICTL = Path(__file__).parent / "crictl"
# the package of kubeadm depends on cri-tools before this version
FIRST_WITHOUT_CRICTL = Version(1, 32, 0)
COREDNS_PROGRAM = Path(__file__).parent / "files/coredns.go"
# omitting DWARF, which is not needed here, and collecting garbage less often saves 15% of a build's CPU time
FLAGS = ("-mod=readonly", "-trimpath", "-gcflags=all=-dwarf=false")
ENVIRONMENT = {"CGO_ENABLED": "0", "GOGC": "400"}
STRIPPED = "-s -w"
STAMPED_PACKAGES = ("k8s.io/component-base/version", "k8s.io/client-go/pkg/version")
# Binaries embed their build time, so a fixed time keeps them reproducible.
BUILT_AT = "2026-01-01T00:00:00Z"
COMMIT = "0" * 40
LIMIT = 3600
ETCD = "go.etcd.io/etcd/server/v3"
ETCD_VERSION = "go.etcd.io/etcd/api/v3/version.Version"
# minor → the patch that the previous minor's etcd must be upgraded to first; built from the directory etcd-before
ETCD_BEFORE = {"v1.34": "3.5.32", "v1.37": "3.6.11"}
# etcd's minor → the module from which releases without their own get it
ETCD_MODULES = {"3.5": MINORS / "v1.34/etcd-before", "3.6": MINORS / "v1.37/etcd-before"}
# The oldest minor that can be upgraded. conda-forge lacks it, so it is compiled, but only when a test names it.
OLDEST = "v1.28"
# The etcd of v1.32.3 is built from its own source: before 3.5.20, etcd does not store the promotion of a learner.
EXACT_ETCD = {"3.5.16": Path(__file__).parent / "etcd-3.5.16"}


@dataclass(frozen=True)
class Release:
    """The binaries of one version, and the images that its kubeadm needs."""

    version: Version
    kubernetes: Path
    etcd: Path
    coredns: Path
    pause_source: Path
    images: tuple[str, ...]
    etcd_before: Path | None = None
    """a later patch of the previous minor's etcd, to which members have to move first"""
    crictl: Path | None = None
    """the binary, if the nodes of this release have it"""


def source_version(minor: str, part: str, module: str) -> str:
    """The version of a module in a minor's directory."""
    return source_version_in(_module(minor, part) / "go.mod", module)


def _module(minor: str, part: str) -> Path:
    directory = MINORS / minor / part
    if not (directory / "go.mod").is_file():
        downloads = ", ".join(map(str, conda_forge.RELEASES))
        raise LabError(
            f"cannot compile {minor}: {directory / 'go.mod'} is missing; a new minor is a new folder. "
            f"These releases are downloaded instead: {downloads}"
        )
    return directory


def source_version_in(file: Path, module: str) -> str:
    """The version of a module in a go.mod file."""
    found = re.search(rf"^\s*{re.escape(module)} (v\S+)", file.read_text(), re.MULTILINE)
    if not found:
        raise LabError(f"{file} does not require {module}")
    return found.group(1)


def newest(minor: str) -> Version:
    """The patch version that the minor's directory builds. A release candidate is linked as the release."""
    return Version.parse(_pinned(minor).partition("-")[0])


def _pinned(minor: str) -> str:
    return source_version(minor, "kubernetes", "k8s.io/kubernetes")


def real_release(minor: str) -> Version | None:
    """The release of a minor that takes the least time to provide, if the lab has any."""
    downloaded = next((version for version in conda_forge.RELEASES if version.minor_name == minor), None)
    return downloaded or (newest(minor) if minor in known() else None)


def known() -> tuple[str, ...]:
    """The minors whose directory has a final release, lowest first. Defaults and CI use only these."""
    return tuple(minor for minor in buildable() if "-" not in _pinned(minor))


def buildable() -> tuple[str, ...]:
    """All minors that have a directory except OLDEST, including release candidates, lowest first."""
    return tuple(
        sorted({folder.name for folder in MINORS.iterdir()} - {OLDEST}, key=lambda name: int(name.split(".")[1]))
    )


def stamps(version: Version) -> str:
    """Linker flags that set the version that the binaries report."""
    values = {
        "gitVersion": str(version),
        "gitMajor": str(version.major),
        "gitMinor": str(version.minor),
        "gitTreeState": "clean",
        "gitCommit": COMMIT,
        "buildDate": BUILT_AT,
    }
    words = [f"-X {package}.{name}={value}" for package in STAMPED_PACKAGES for name, value in values.items()]
    return " ".join([STRIPPED, *words])


def build(cache: Cache, version: Version, source: str = "") -> Release:
    """Download a release, or compile it from the source of its minor, or of a later one (`source`).

    Compiling takes minutes. If only the reported version differs, binaries are just linked again.
    """
    minor = source_of(version, source)
    downloaded = version in conda_forge.RELEASES and minor == version.minor_name
    if downloaded:
        kubernetes = conda_forge.download(cache, version)
    else:
        kubernetes = tools(cache, f"kubernetes-{version}", _module(minor, "kubernetes"), stamps(version))
    coredns_version = source_version_in(COREDNS / "go.mod", "github.com/coredns/coredns")
    coredns = tools(cache, f"coredns-{coredns_version}", COREDNS, STRIPPED, COREDNS_PROGRAM)
    wanted = run([kubernetes / "kubeadm", "config", "images", "list", "--kubernetes-version", str(version)])
    images = tuple(wanted.out.split())
    etcd_version = next(image for image in images if "/etcd:" in image).rpartition(":")[2].partition("-")[0]
    etcd_module = ETCD_MODULES[_line(etcd_version)] if downloaded or minor == OLDEST else _module(minor, "etcd")
    if (found := _line(source_version_in(etcd_module / "go.mod", ETCD))) != _line(etcd_version):
        raise LabError(f"{etcd_module} has etcd {found}, but kubeadm {version} asks for {etcd_version}")
    etcd = _etcd(cache, etcd_module, etcd_version)
    pause = _pause_source(_module(USUAL if downloaded else minor, "kubernetes"))
    etcd_before = None if minor == source else _etcd_before(cache, minor)
    crictl = tools(cache, "crictl", CRICTL, STRIPPED) / "crictl" if version < FIRST_WITHOUT_CRICTL else None
    return Release(version, kubernetes, etcd, coredns, pause, images, etcd_before, crictl)


def source_of(version: Version, source: str) -> str:
    """The minor from whose source a version is built."""
    return max(version, Version.parse(f"{source}.0")).minor_name if source else version.minor_name


def _etcd_before(cache: Cache, minor: str) -> Path | None:
    version = ETCD_BEFORE.get(minor)
    return _etcd(cache, MINORS / minor / "etcd-before", version) if version else None


def _etcd(cache: Cache, module: Path, version: str) -> Path:
    """A directory with etcd, which reports this version, and etcdctl and etcdutl."""
    if version in EXACT_ETCD:
        return tools(cache, f"etcd-v{version}", EXACT_ETCD[version], STRIPPED)
    line = f"v{_line(version)}"
    parts = (
        tools(cache, f"etcd-server-{version}", module, f"{STRIPPED} -X {ETCD_VERSION}={version}"),
        tools(cache, f"etcdctl-{line}", ETCDCTL / line, STRIPPED),
    )

    def make(folder: Path) -> None:
        for part in parts:
            for program in part.iterdir():
                os.link(program, folder / program.name)

    return cache.folder(f"etcd-v{version}", {"parts": " ".join(cache.name(part) for part in parts)}, make)


@machine_network()
def tools(  # noqa: PLR0913 - the options of `go build`
    cache: Cache, name: str, module: Path, linker: str, program: Path | str | None = None, *, tags: str = ""
) -> Path:
    """Build the tools listed in a go.mod file. With `program`, build that Go file or package instead."""
    flags = (*FLAGS, f"-tags={tags}") if tags else FLAGS
    inputs = {
        "go.mod": (module / "go.mod").read_text(),
        "go.sum": (module / "go.sum").read_text(),
        "flags": " ".join((*flags, linker)),
        "go": run(["go", "env", "GOVERSION"], env=ENVIRONMENT).out,
        **({"program": program.read_text() if isinstance(program, Path) else program} if program else {}),
    }

    def make(folder: Path) -> None:
        argv = ["go", "build", *flags, "-ldflags", linker, "-o", f"{folder}/", program or "tool"]
        run(argv, cwd=module, env=ENVIRONMENT, limit=LIMIT)
        server = folder / "server"
        if server.exists():  # Go names a binary after its directory, so etcd's would be called server
            server.rename(folder / "etcd")

    return cache.folder(name, inputs, make)


def _line(version: str) -> str:
    """Return the minor of a version: 3.6 for v3.6.8."""
    return version.removeprefix("v").rpartition(".")[0]


@machine_network()
def _pause_source(module: Path) -> Path:
    found = run(["go", "mod", "download", "-json", "k8s.io/kubernetes"], cwd=module, env=ENVIRONMENT)
    return Path(json.loads(found.out)["Dir"]) / "build/pause/linux/pause.c"
