"""The operating systems that the node tests can run on. `UPGRADE_CP_SYSTEM` names one; the default is this machine."""

from __future__ import annotations

import fcntl
import os
import shutil
import tempfile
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
command -v gawk || { apt-get -qq update && apt-get -qq install --no-install-recommends gawk; }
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

    def root(self) -> Path:
        """Build the root file system, unless the lab's cache has it."""
        if not self.suite:
            return Path("/")
        place = Place.default()
        place.cache.mkdir(parents=True, exist_ok=True)
        inputs = {"packages": _PACKAGES[self.suite], "install": _INSTALL}
        with (place.cache / f"system-{self.suite}.lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            return Cache(place.cache, Timings(place.timings)).folder(f"system-{self.suite}", inputs, self._build)

    def _build(self, root: Path) -> None:
        root.chmod(0o755)
        mirror = "http://deb.debian.org/debian"
        script = "/usr/share/debootstrap/scripts/sid"  # an older debootstrap does not know newer suites by name
        run(["unshare", "--mount", "debootstrap", "--variant=minbase", self.suite, root, mirror, script], limit=_LIMIT)
        self._download(root, mirror)
        shutil.copy("/etc/hosts", root / "etc/hosts")
        run(["unshare", "--mount", "--pid", "--fork", "/bin/sh", "-c", _CHROOT, "sh", root, _INSTALL], limit=_LIMIT)

    def _download(self, root: Path, mirror: str) -> None:
        """Use this machine's apt, which has the settings for its network, with sources and lists of its own."""
        (root / "debs/partial").mkdir(parents=True)
        with tempfile.TemporaryDirectory() as name:
            state = Path(name)
            (state / "lists/partial").mkdir(parents=True)
            (state / "apt.conf").write_text("#clear APT::Update::Post-Invoke-Success;\n")
            keyring = "/usr/share/keyrings/debian-archive-keyring.gpg"
            (state / "sources.list").write_text(f"deb [signed-by={keyring} target=Packages] {mirror} {self.suite} main")
            settings = {
                "Dir::Etc::sourcelist": state / "sources.list",
                "Dir::Etc::sourceparts": "-",
                "Dir::Etc::preferencesparts": "-",
                "Dir::State": state,
                "Dir::State::status": root / "var/lib/dpkg/status",
                "Dir::Cache": state,
                "Dir::Cache::archives": root / "debs",
                "APT::Sandbox::User": "root",
            }
            apt = ["apt-get", "-qq", f"-c={state}/apt.conf", *(f"-o={key}={value}" for key, value in settings.items())]
            run([*apt, "update"], limit=_LIMIT)
            packages = _PACKAGES[self.suite].split()
            run([*apt, "--download-only", "--no-install-recommends", "install", *packages], limit=_LIMIT)


SYSTEMS = {
    "": System(),
    "debian-13": System("trixie"),
    # the shell and awk of RHEL and SUSE
    "bash-gawk": System(setup=_BASH_AND_GAWK),
    # Ubuntu 26.04
    "uutils": System("sid", _UUTILS),
    # Fedora
    "dnf5": System("sid", _BASH_AND_GAWK),
}
SYSTEM = SYSTEMS[os.environ.get(VARIABLE, "")]
