"""The operating systems that the node tests can run on. `UPGRADE_CP_SYSTEM` names one; the default is this machine."""

import fcntl
import os
import platform
import shutil
import tempfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.place import Place
from tests.lab.timings import Timings

VARIABLE = "UPGRADE_CP_SYSTEM"
_COMMON = (
    "ca-certificates containerd containers-storage curl dpkg-dev e2fsprogs gcc gpg gpg-agent iproute2 libc6-dev "
    "openssh-client openssl procps python3 sudo systemd"
)
_PACKAGES = {
    "trixie": _COMMON,
    "sid": f"{_COMMON} cpio createrepo-c dnf5 gawk rpm rust-coreutils sudo-rs",
}
_MIRROR = "http://deb.debian.org/debian"
_LIMIT = 3600
# runs in the new root file system, whose packages this machine's apt has downloaded to /debs
_INSTALL = """
echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/unsafe-io
printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d
chmod +x /usr/sbin/policy-rc.d
: >/etc/apt/sources.list
rm -f /var/lib/apt/lists/*_*
DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends /debs/*.deb
update-alternatives --set awk /usr/bin/mawk
rm -r /debs
"""
_CHROOT = 'mount -t proc proc "$1/proc" && mount --bind /dev "$1/dev" && exec chroot "$1" /bin/sh -ec "$2"'

_BASH_AND_GAWK = """
command -v gawk || dpkg --no-triggers --force-unsafe-io,depends --install /debs/*.deb
ln -sf bash /usr/bin/sh
ln -sf gawk /usr/bin/awk
"""
_UUTILS = """
for path in $(dpkg --listfiles coreutils | grep -E '^/usr/s?bin/.'); do
    replacement=/usr/lib/cargo/bin/coreutils/${path##*/}
    [ ! -e "$replacement" ] || ln -sf "$replacement" "$path"
done
ln -sf sudo-rs /usr/bin/sudo
ln -sf ../bin/visudo-rs /usr/sbin/visudo
"""


@dataclass(frozen=True)
class System:
    """A root file system, and the changes that make it resemble another distribution."""

    suite: str = ""
    """Debian's name of it; empty for this machine"""
    setup: str = ""
    """a script that runs once, in an overlay"""
    additions: str = ""
    """packages that this machine may lack; the script finds those in /debs"""

    def root(self) -> Path:
        """The root file system."""
        if not self.suite:
            return Path("/")
        return _cached(f"system-{self.suite}", {"packages": _PACKAGES[self.suite], "install": _INSTALL}, self._build)

    def debs(self) -> list[Path]:
        """The files of `additions` and of their missing dependencies."""
        if not self.additions:
            return []
        suite = platform.freedesktop_os_release()["VERSION_CODENAME"]
        inputs = {"suite": suite, "packages": self.additions}
        directory = _cached("system-additions", inputs, lambda debs: _download(suite, self.additions, Path("/"), debs))
        return sorted(directory.glob("*.deb"))

    def _build(self, root: Path) -> None:
        root.chmod(0o755)
        script = "/usr/share/debootstrap/scripts/sid"  # an older debootstrap does not know newer suites by name
        run(["unshare", "--mount", "debootstrap", "--variant=minbase", self.suite, root, _MIRROR, script], limit=_LIMIT)
        _download(self.suite, _PACKAGES[self.suite], root, root / "debs")
        shutil.copy("/etc/hosts", root / "etc/hosts")
        run(["unshare", "--mount", "--pid", "--fork", "/bin/sh", "-c", _CHROOT, "sh", root, _INSTALL], limit=_LIMIT)


def unpacked_package(suite: str, package: str) -> Path:
    """A directory with the files of a Debian package and of all its dependencies. apt verifies their signatures."""

    def unpack(root: Path) -> None:
        with tempfile.TemporaryDirectory() as name:
            empty = Path(name)
            (empty / "var/lib/dpkg").mkdir(parents=True)
            (empty / "var/lib/dpkg/status").touch()
            _download(suite, package, empty, empty / "debs")
            for deb in empty.glob("debs/*.deb"):
                run(["dpkg-deb", "--extract", deb, root], limit=_LIMIT)

    return _cached(f"unpacked-{package}", {"suite": suite}, unpack)


def _cached(name: str, inputs: Mapping[str, str], make: Callable[[Path], None]) -> Path:
    """A directory in the lab's cache. Of several test processes, one builds it."""
    place = Place.default()
    place.cache.mkdir(parents=True, exist_ok=True)
    with (place.cache / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return Cache(place.cache, Timings(place.timings)).folder(name, inputs, make)


def _download(suite: str, packages: str, root: Path, debs: Path) -> None:
    """Download what `root` lacks. This machine's apt does it, because it has the settings for its network."""
    (debs / "partial").mkdir(parents=True)
    with tempfile.TemporaryDirectory() as name:
        state = Path(name)
        (state / "lists/partial").mkdir(parents=True)
        (state / "apt.conf").write_text("#clear APT::Update::Post-Invoke-Success;\n")
        keyring = "/usr/share/keyrings/debian-archive-keyring.gpg"
        (state / "sources.list").write_text(f"deb [signed-by={keyring} target=Packages] {_MIRROR} {suite} main")
        settings = {
            "Dir::Etc::sourcelist": state / "sources.list",
            "Dir::Etc::sourceparts": "-",
            "Dir::Etc::preferencesparts": "-",
            "Dir::State": state,
            "Dir::State::status": root / "var/lib/dpkg/status",
            "Dir::Cache": state,
            "Dir::Cache::archives": debs,
            "APT::Sandbox::User": "root",
            "Debug::NoLocking": "true",
        }
        apt = ["apt-get", "-qq", f"-c={state}/apt.conf", *(f"-o={key}={value}" for key, value in settings.items())]
        run([*apt, "update"], limit=_LIMIT)
        run([*apt, "--download-only", "--no-install-recommends", "install", *packages.split()], limit=_LIMIT)


SYSTEMS = {
    "": System(),
    "debian-13": System("trixie"),
    # the shell and awk of RHEL and SUSE
    "bash-gawk": System(setup=_BASH_AND_GAWK, additions="gawk"),
    # Ubuntu 26.04
    "uutils": System("sid", _UUTILS),
    # Fedora
    "dnf5": System("sid", _BASH_AND_GAWK),
}
SYSTEM = SYSTEMS[os.environ.get(VARIABLE, "")]
