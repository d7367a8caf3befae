"""Finds the pod in which this process runs, if there is one."""

import re
from pathlib import Path

# The kubelet bind-mounts /etc/hosts and /dev/termination-log from the pod's directory into each container. On a node
# itself, pods' directories are mounted too, but not at these paths. In a line of proc_pid_mountinfo(5), fields 4 and 5
# are the source and the mount point:
# `812 790 8:1 /var/lib/kubelet/pods/POD_UID/etc-hosts /etc/hosts rw ...`
_KUBELET_MOUNT = re.compile(
    r"^\S+ \S+ \S+ \S*/([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})/"
    r"(?:etc-hosts /etc/hosts|containers/\S+ /dev/termination-log) ",
    re.MULTILINE,
)


def own_pod_uid(mountinfo: Path = Path("/proc/self/mountinfo")) -> str:
    """The uid of this process's pod; empty outside of a pod."""
    try:
        match = _KUBELET_MOUNT.search(mountinfo.read_text(errors="replace"))
    except OSError:
        return ""  # not Linux
    return match[1] if match else ""
