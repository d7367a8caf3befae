"""Installs the Debian packages that the lab and other tests need on this machine."""

import shutil
import sys
from pathlib import Path

from tests.lab.errors import LabError
from tests.lab.host import run
from tests.lab.namespaces import machine_network

LIMIT = 600
PROGRAMS = {
    "runc": "runc",
    "debootstrap": "debootstrap",
    "mkfs.xfs": "xfsprogs",
    "haproxy": "haproxy",
    "docker-registry": "docker-registry",
    "apt-ftparchive": "apt-utils",
    "dpkg-deb": "dpkg",
    "gpg": "gpg",
    "gpgconf": "gpgconf",
    "ip": "iproute2",
    "iptables": "iptables",
    "nft": "nftables",
    "ssh": "openssh-client",
    "sshd": "openssh-server",
    "dpkg-scanpackages": "dpkg-dev",
    "gcc": "gcc",
    "doas": "opendoas",
    "sudo": "sudo",
    "chromium": "chromium",
    "rpmbuild": "rpm",
    "createrepo_c": "createrepo-c",
    "containers-storage": "containers-storage",
    "qemu-system-x86_64": "qemu-system-x86",
    "skopeo": "skopeo",
    "tini": "tini",
    "prometheus": "prometheus",
    "mkfs.ext4": "e2fsprogs",
}
LIBRARIES = {
    Path("/usr/lib/x86_64-linux-gnu/libc.a"): "libc6-dev",
    Path("/usr/lib/x86_64-linux-gnu/libnss_wrapper.so"): "libnss-wrapper",
    Path("/usr/include/fuse3/fuse.h"): "libfuse3-dev",
}


@machine_network()
def install() -> None:
    """Install missing packages, and print their names."""
    if not shutil.which("go"):
        raise LabError("the lab builds Kubernetes: install Go (https://go.dev/dl) and put it on PATH")
    missing = sorted({package for program, package in PROGRAMS.items() if not shutil.which(program)})
    missing += [package for file, package in LIBRARIES.items() if not file.exists()]
    if not missing:
        return
    sys.stderr.write(f"lab: installing {' '.join(missing)}\n")
    run(["apt-get", "update", "-qq"], limit=LIMIT)
    if "prometheus" in missing:
        _mask("prometheus.service")
    # RUNLEVEL keeps packages from starting their services
    quiet = {"DEBIAN_FRONTEND": "noninteractive", "RUNLEVEL": "1"}
    run(["apt-get", "install", "-y", "-qq", "--no-install-recommends", *missing], env=quiet, limit=LIMIT)


def _mask(unit: str) -> None:
    """Keep systemd, which ignores RUNLEVEL, from starting a new package's service now or at the next boot."""
    link = Path("/etc/systemd/system") / unit
    if not (link.is_symlink() or link.exists()):
        sys.stderr.write(f"lab: masking {unit}; the tests start their own process\n")
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to("/dev/null")
