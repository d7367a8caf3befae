"""Builds the Debian root file system that all nodes share, with debootstrap."""

import shutil
from pathlib import Path

from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.images import resolved

FILES = Path(__file__).parent / "files"
SUITES = {12: "bookworm", 13: "trixie"}
LIMIT = 1200
# packages that a normal installation has, but that this release's minimal system lacks
NO_LONGER_REQUIRED = {13: ("e2fsprogs",)}
# mount, curl and a Python with apt's module are there for administrators and Ansible. The others are needed by
# kubelet, kubeadm and ssh.
PACKAGES = (
    "systemd,systemd-sysv,dbus,openssh-server,sudo,iproute2,iptables,containerd,conntrack,socat,ethtool,kmod,mount,"
    "ca-certificates,curl,gpg,procps,ebtables,netbase,containernetworking-plugins,python3-apt"
)


MORE = """
set -e
echo 'deb http://deb.debian.org/debian {suite} main' >/etc/apt/sources.list
apt-get update -qq
apt-get install -y -qq --no-install-recommends {packages}
apt-get clean
: >/etc/apt/sources.list
rm -rf /var/lib/apt/lists/*
"""


def build(cache: Cache, debian: int = 12) -> Path:
    """Build the root file system."""
    suite = SUITES[debian]
    finish = (FILES / "rootfs.sh").read_text()

    def make(folder: Path) -> None:
        run(["debootstrap", "--variant=minbase", f"--include={PACKAGES}", suite, folder], limit=LIMIT)
        run(["chroot", folder, "/bin/sh", "-s"], stdin=finish)

    root = cache.folder("rootfs", {"suite": suite, "packages": PACKAGES, "finish": finish}, make)
    return extend(cache, root, NO_LONGER_REQUIRED.get(debian, ()), "")


def extend(cache: Cache, root: Path, packages: tuple[str, ...], finish: str) -> Path:
    """A copy of the root file system with more Debian packages, finished by a script."""
    if not packages:
        return root
    suite = (root / "etc/os-release").read_text().partition("VERSION_CODENAME=")[2].split()[0]
    script = MORE.format(suite=suite, packages=" ".join(packages)) + finish

    def make(folder: Path) -> None:
        run(["cp", "--archive", f"{root}/.", folder])
        resolv_conf = resolved(folder, "etc/resolv.conf")  # a link into /run, with systemd-resolved
        resolv_conf.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy("/etc/resolv.conf", resolv_conf)
        # packages must not start their services on this machine
        policy = folder / "usr/sbin/policy-rc.d"
        policy.write_text("#!/bin/sh\nexit 101\n")
        policy.chmod(0o755)
        quiet = {"DEBIAN_FRONTEND": "noninteractive", "RUNLEVEL": "1"}
        run(["chroot", folder, "/bin/sh", "-s"], stdin=script, env=quiet, limit=LIMIT)
        policy.unlink()

    return cache.folder("rootfs-with-more", {"root": cache.name(root), "script": script}, make)
