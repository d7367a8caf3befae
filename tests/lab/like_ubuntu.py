"""Nodes like those of Ubuntu 24.04, with containerd 2, systemd-resolved and the systemd cgroup driver."""

import json
import shutil
from pathlib import Path

from tests.lab import minors, rootfs
from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.spec import GATEWAY

CONTAINERD_MODULE = Path(__file__).parent / "containerd"
CONTAINERD = "github.com/containerd/containerd/v2"
# Ubuntu Server has both
PACKAGES = ("systemd-resolved", "busybox-static")
FINISH = """\
systemctl enable systemd-resolved
ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
"""
# Nothing answers at this address, and there is no fallback, so no query leaves the lab.
RESOLVED = f"[Resolve]\nDNS={GATEWAY}\nFallbackDNS=\nLLMNR=no\nMulticastDNS=no\n"
# in the format that `containerd config default` prints since 2.0
CONTAINERD_CONFIG = """\
version = 3
[grpc]
  address = '{socket}'
[plugins.'io.containerd.cri.v1.images']
  [plugins.'io.containerd.cri.v1.images'.pinned_images]
    sandbox = '{pause}'
  [plugins.'io.containerd.cri.v1.images'.registry]
    config_path = '/etc/containerd/certs.d'
[plugins.'io.containerd.cri.v1.runtime']
  restrict_oom_score_adj = {container}
  [plugins.'io.containerd.cri.v1.runtime'.cni]
    bin_dirs = ['/opt/cni/bin']
    conf_dir = '/etc/cni/net.d'
  [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc]
    runtime_type = 'io.containerd.runc.v2'
    [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]
      SystemdCgroup = true
"""


def containerd(cache: Cache, module: Path = CONTAINERD_MODULE, import_path: str = CONTAINERD) -> Path:
    """Build containerd, ctr and the shim."""
    version = minors.source_version_in(module / "go.mod", import_path)
    linker = f"{minors.STRIPPED} -X {import_path}/version.Version={version.removeprefix('v')}"
    return minors.tools(cache, f"containerd-{version}", module, linker)


def root_file_system(cache: Cache, debian: Path) -> Path:
    """A copy of a root file system with systemd-resolved, and with containerd 2 in place of Debian's binaries."""
    return with_containerd(cache, "rootfs-like-ubuntu", with_packages(cache, debian), containerd(cache))


def with_packages(cache: Cache, debian: Path) -> Path:
    """A copy of a root file system with systemd-resolved and busybox."""
    return rootfs.extend(cache, debian, PACKAGES, FINISH)


def with_containerd(cache: Cache, name: str, root: Path, binaries: Path) -> Path:
    """A copy of a root file system with these binaries in place of Debian's."""

    def make(directory: Path) -> None:
        run(["cp", "--archive", f"{root}/.", directory])
        for binary in binaries.iterdir():
            shutil.copy(binary, directory / "usr/bin")

    return cache.folder(name, {"root": cache.name(root), "containerd": cache.name(binaries)}, make)


def files(socket: str, pause: str, *, container: bool = True) -> dict[str, str]:
    """The configuration of a node's name resolution and container runtime."""
    return {
        "etc/systemd/resolved.conf.d/lab.conf": RESOLVED,
        "etc/containerd/config.toml": CONTAINERD_CONFIG.format(
            socket=socket, pause=pause, container=json.dumps(container)
        ),
    }
