"""The configuration with which runc runs a whole systemd machine in its own namespaces."""

from pathlib import Path

BOOT_ID = "/var/lib/lab/boot-id"
# All containers share the kernel's boot ID, so each start of a node brings its own. Loop devices are created because
# containers have none.
LOOPS = "mknod /dev/loop-control c 10 237; for n in $(seq 0 31); do mknod /dev/loop$n b 7 $n; done"
# systemd 256 and later refuse cgroup v1 without this argument
SYSTEMD = "/lib/systemd/systemd SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1 systemd.unified_cgroup_hierarchy=0"
# systemd shares all mounts, except in a container. The kubelet would then stack a shared mount on its directory, but
# containerd may look at the lower one, and refuse to start a CSI driver.
SHARE = "mount --make-shared /var/lib/kubelet"
BOOT = f"{LOOPS}; {SHARE}; mount --bind {BOOT_ID} /proc/sys/kernel/random/boot_id && exec {SYSTEMD}"
# All capabilities except CAP_SYS_RESOURCE, which this machine may not have itself.
CAPABILITIES = [
    "CAP_AUDIT_CONTROL",
    "CAP_AUDIT_READ",
    "CAP_AUDIT_WRITE",
    "CAP_BLOCK_SUSPEND",
    "CAP_BPF",
    "CAP_CHECKPOINT_RESTORE",
    "CAP_CHOWN",
    "CAP_DAC_OVERRIDE",
    "CAP_DAC_READ_SEARCH",
    "CAP_FOWNER",
    "CAP_FSETID",
    "CAP_IPC_LOCK",
    "CAP_IPC_OWNER",
    "CAP_KILL",
    "CAP_LEASE",
    "CAP_LINUX_IMMUTABLE",
    "CAP_MAC_ADMIN",
    "CAP_MAC_OVERRIDE",
    "CAP_MKNOD",
    "CAP_NET_ADMIN",
    "CAP_NET_BIND_SERVICE",
    "CAP_NET_BROADCAST",
    "CAP_NET_RAW",
    "CAP_PERFMON",
    "CAP_SETFCAP",
    "CAP_SETGID",
    "CAP_SETPCAP",
    "CAP_SETUID",
    "CAP_SYSLOG",
    "CAP_SYS_ADMIN",
    "CAP_SYS_BOOT",
    "CAP_SYS_CHROOT",
    "CAP_SYS_MODULE",
    "CAP_SYS_NICE",
    "CAP_SYS_PACCT",
    "CAP_SYS_PTRACE",
    "CAP_SYS_RAWIO",
    "CAP_SYS_TIME",
    "CAP_SYS_TTY_CONFIG",
    "CAP_WAKE_ALARM",
]


def spec(name: str, root: Path, binds: dict[str, Path], network: Path, group: str) -> dict[str, object]:
    """The configuration of a node. Like a real machine, it has no resource limits, seccomp filter or masked paths."""
    kinds: list[dict[str, str]] = [{"type": kind} for kind in ("pid", "ipc", "uts", "mount", "cgroup")]
    return {
        "ociVersion": "1.0.2",
        "hostname": name,
        "root": {"path": str(root), "readonly": False},
        "process": {
            "terminal": False,
            "user": {"uid": 0, "gid": 0},
            "cwd": "/",
            "args": ["/bin/sh", "-c", BOOT],
            "env": ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "container=docker"],
            "noNewPrivileges": False,
            "capabilities": dict.fromkeys(("bounding", "effective", "permitted"), CAPABILITIES),
        },
        "mounts": _mounts(binds),
        "linux": {
            "namespaces": [*kinds, {"type": "network", "path": str(network)}],
            "resources": {"devices": [{"allow": True, "access": "rwm"}]},
            "cgroupsPath": group,
            "rootfsPropagation": "shared",
        },
    }


def _mounts(binds: dict[str, Path]) -> list[dict[str, object]]:
    terminals = ["nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620"]
    mounts = [
        _mount("/proc", "proc", []),
        _mount("/dev", "tmpfs", ["nosuid", "mode=755"]),
        _mount("/dev/pts", "devpts", terminals),
        _mount("/dev/shm", "tmpfs", []),  # noqa: S108 - a mount point inside the node
        _mount("/sys", "sysfs", ["rw"]),
        _mount("/sys/fs/cgroup", "cgroup", ["rw"]),
        _mount("/run", "tmpfs", ["mode=755"]),
        _mount("/tmp", "tmpfs", ["mode=1777"]),  # noqa: S108 - a mount point inside the node
    ]
    for inside, outside in {**binds, "/dev/kmsg": Path("/dev/kmsg")}.items():
        mounts.append({"destination": inside, "type": "bind", "source": str(outside), "options": ["rbind", "rw"]})
    return mounts


def _mount(where: str, kind: str, options: list[str]) -> dict[str, object]:
    return {"destination": where, "type": kind, "source": kind, "options": options}
