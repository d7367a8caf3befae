"""How a node with cgroup v1 can move to cgroup v2 (https://kubernetes.io/docs/concepts/architecture/cgroups/)."""

import re

from kubectl_upgrade.model.host.system import CgroupV1

_KERNEL = (5, 8)
# the version in RHEL 8, the oldest distribution that supports cgroup v2
_SYSTEMD = 239
_ARGUMENT = "systemd.unified_cgroup_hierarchy=1"


def cgroup_advice(cgroup: CgroupV1 | None) -> str:
    """What to do on this node."""
    if cgroup is None:
        return "migrate the node to cgroup v2"
    if cgroup.container:
        return "the node is a container, and cannot be switched by itself: move it to a host with cgroup v2"
    if 0 < cgroup.systemd < _SYSTEMD:
        return f"systemd {cgroup.systemd} is too old for cgroup v2: replace the node's operating system"
    verb, option = ("remove", "--remove-args") if cgroup.arguments else ("add", "--args")
    arguments = " ".join(cgroup.arguments) or _ARGUMENT
    how = {
        "grubby": f"run `grubby --update-kernel=ALL {option}='{arguments}'`",
        "update-grub": f"{verb} {arguments} in /etc/default/grub or /etc/default/grub.d, run update-grub,",
    }.get(cgroup.boot_tool, f"{verb} the kernel argument {arguments} in the boot loader")
    how += " and reboot with `plan --reboot always`"
    if tuple(map(int, re.findall(r"[0-9]{1,4}", cgroup.kernel)[:2])) < _KERNEL:
        return (
            f"Kubernetes asks for Linux 5.8 with cgroup v2, and the node has {cgroup.kernel}: upgrade its operating "
            f"system (to try this kernel anyway, {how})"
        )
    cause = "a kernel argument selects" if cgroup.arguments else "the operating system defaults to"
    return f"{cause} cgroup v1: {how}"
