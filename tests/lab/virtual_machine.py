"""Nodes that are virtual machines, with their own kernel, cgroup v2 and real reboots. qemu emulates the CPU, so they
need no hardware virtualization, but they are slow.
"""

import json
import re
from pathlib import Path

from tests.lab import cgroups, hardened, network
from tests.lab import rootfs as debian
from tests.lab.cache import Cache
from tests.lab.errors import LabError
from tests.lab.host import run
from tests.lab.spec import GATEWAY, Node, Role, Spec

# to boot, and to be Ready afterwards
LIMIT = 600
# a package that depends on the newest kernel
NEWEST = "linux-image-cloud-amd64"
PACKAGES = ("udev", "apparmor", "initramfs-tools", NEWEST)
FINISH = (debian.FILES / "virtual-machine-root.sh").read_text()
LOADER = debian.FILES / "virtual-machine.sh"
BOOT_ID = re.compile(r"boot id ([0-9a-f-]{36})")
DISK = "disk.img"
DISK_SIZE = "12G"
CONSOLE = "console.log"
# Reading an emulated clock takes long, so the kernel shall trust the processor. On a busy machine timers are late, for
# which it would panic at its start, and complain later.
KERNEL = "tsc=reliable clocksource=tsc no_timer_check nowatchdog mitigations=off root=/dev/vda rw console=ttyS0 quiet"
# Context switches, translating code and clearing memory are expensive too. With precise timers, every Go process
# would wake up thousands of times a second.
CHEAPER = "highres=off nohz=off norandmaps init_on_alloc=0 transparent_hugepage=never"
NETWORK = "[Match]\nMACAddress={node.hardware_address}\n[Network]\nAddress={node.address}/24\nGateway={gateway}\n"
ROUTE = "[Route]\nDestination={node.pods}\nGateway={node.address}\n"
# The cluster's kubelet-config makes exceptions for containers. kubeadm has to apply this patch at every upgrade.
KUBELET = {"cgroupDriver": "systemd", "failCgroupV1": True, "failSwapOn": True}


def rootfs(cache: Cache, containers: Path) -> Path:
    """The root file system of containers with what a machine needs to boot."""
    return debian.extend(cache, containers, PACKAGES, FINISH)


def newer_kernel(cache: Cache) -> Path:
    """Packages of a newer kernel than the one in the root file system, which has none of Debian's security updates."""

    def make(folder: Path) -> None:
        run(["apt-get", "update", "-qq"])
        kernel = run(["apt-cache", "depends", "--important", NEWEST]).out.split()[-1]
        run(["apt-get", "download", "-qq", NEWEST, kernel], cwd=folder)

    return cache.folder("newer-kernel", {"package": NEWEST}, make)


def files(spec: Spec, node: Node) -> dict[str, str]:
    """Files that only a virtual machine has, by path."""
    routes = [ROUTE.format(node=other) for other in spec.nodes if other != node]
    patch = {f"{hardened.PATCHES.lstrip('/')}/kubeletconfiguration+merge.json": json.dumps(KUBELET, indent=1)}
    return {
        "etc/systemd/network/10-lab.network": NETWORK.format(node=node, gateway=GATEWAY) + "".join(routes),
        **(patch if spec.has_containers else {}),
    }


def make_disk(folder: Path, root: Path) -> None:
    """Create a machine's disk with a copy of the root file system."""
    lazy = "lazy_itable_init=0,lazy_journal_init=0"  # otherwise the slow emulated machine would do this work
    run(["mkfs.ext4", "-q", "-E", lazy, "-d", root, folder / DISK, DISK_SIZE])


def mount(folder: Path, root: Path) -> None:
    """Mount the disk of a machine that is off."""
    run(["mount", "-o", "loop", folder / DISK, root])


def install(root: Path, script: str) -> None:
    """Run an installation on the mounted disk, as the machine itself would take minutes."""
    run(["chroot", root, "/bin/bash", "-s"], stdin=script, env={"SYSTEMD_OFFLINE": "1"}, limit=LIMIT)


def start(folder: Path, boot: Path, node: Node) -> None:
    """Power on a machine. Its kernel and console log are stored in `boot`."""
    (boot / CONSOLE).unlink(missing_ok=True)
    loader = ["/bin/sh", LOADER, folder / DISK, folder / "root", boot]
    argv = [str(word) for word in (*loader, *_qemu(folder, boot, node))]
    cgroups.start(cgroups.node(node.name), boot / "qemu.log", argv)


def boot_id(boot: Path) -> str:
    """The boot ID, which the machine prints on its console."""
    console = boot / CONSOLE
    found = BOOT_ID.search(console.read_text(errors="replace")) if console.exists() else None
    if not found:
        raise LabError(f"no boot id yet in {console}")
    return found[1]


def _qemu(folder: Path, boot: Path, node: Node) -> list[str | Path]:
    size = ("-smp", "2", "-m", "6G") if node.role is Role.CONTROL_PLANE else ("-smp", "1", "-m", "2G")
    return [
        *("qemu-system-x86_64", "-accel", "tcg", "-cpu", "Westmere", *size, "-no-reboot"),
        *("-nodefaults", "-display", "none", "-serial", f"file:{boot / CONSOLE}"),
        *("-kernel", boot / "vmlinuz", "-initrd", boot / "initrd.img", "-append", f"{KERNEL} {CHEAPER}"),
        *("-drive", f"file={folder / DISK},format=raw,if=virtio,cache=unsafe"),
        *("-netdev", f"tap,id=lab,ifname={network.outer_end(node.name)},script=no,downscript=no"),
        *("-device", f"virtio-net-pci,netdev=lab,mac={node.hardware_address}"),
    ]
