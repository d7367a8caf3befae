"""How a node with cgroup v1 can move to cgroup v2 (https://kubernetes.io/docs/concepts/architecture/cgroups/)."""

from __future__ import annotations

import re

from kubectl_upgrade.model.system import CgroupV1

_KERNEL = (5, 8)
# the version in RHEL 8, the oldest distribution that supports cgroup v2
_SYSTEMD = 239
_ARGUMENT = "systemd.unified_cgroup_hierarchy=1"


def cgroup_advice(found: CgroupV1 | None) -> str:
    """What to do on this node."""
    if found is None:
        return "migrate the node to cgroup v2"
    if found.container:
        return "the node is a container, and cannot be switched by itself: move it to a host with cgroup v2"
    if 0 < found.systemd < _SYSTEMD:
        return f"systemd {found.systemd} is too old for cgroup v2: replace the node's operating system"
    verb, option = ("remove", "--remove-args") if found.arguments else ("add", "--args")
    arguments = " ".join(found.arguments) or _ARGUMENT
    how = {
        "grubby": f"run `grubby --update-kernel=ALL {option}='{arguments}'`",
        "update-grub": f"{verb} {arguments} in /etc/default/grub or /etc/default/grub.d, run update-grub,",
    }.get(found.boot_tool, f"{verb} the kernel argument {arguments} in the boot loader")
    how += " and reboot with `plan --reboot always`"
    if tuple(map(int, re.findall(r"[0-9]{1,4}", found.kernel)[:2])) < _KERNEL:
        return (
            f"Kubernetes asks for Linux 5.8 with cgroup v2, and the node has {found.kernel}: upgrade its operating "
            f"system (to try this kernel anyway, {how})"
        )
    cause = "a kernel argument selects" if found.arguments else "the operating system defaults to"
    return f"{cause} cgroup v1: {how}"
