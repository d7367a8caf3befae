"""What changes in each Kubernetes minor: kubeadm's default images, and kubelet flags that were removed."""

from collections.abc import Sequence
from dataclasses import dataclass

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.simulation.faults import UnplannedError

# kubeadm replaces them in this order (phases/upgrade/staticpods.go)
COMPONENTS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
DEB_REVISION = "1.1"
# other minors have patches up to 4
NEWEST_PATCH = {"v1.28": 15, "v1.29": 15, "v1.36": 8, "v1.37": 3}
# first minor whose kubelet refuses the flag (https://github.com/kubernetes/kubernetes/pull/133779)
REMOVED_KUBELET_FLAGS = {"--pod-infra-container-image": 35}
# first minor that refuses cgroup v1 by default (https://github.com/kubernetes/kubernetes/pull/134298)
CGROUP_V1_REFUSED_SINCE = 35

# first minor whose kubeadm stores the CRI socket in a file on the node, and removes the Node's annotation
NODE_LOCAL_SOCKET_SINCE = 34


@dataclass(frozen=True, slots=True)
class Release:
    """Image tags, as `kubeadm config images list` names them."""

    etcd: str
    coredns: str


RELEASES = {
    "v1.28": Release("3.5.15-0", "v1.10.1"),
    "v1.29": Release("3.5.16-0", "v1.11.1"),
    "v1.30": Release("3.5.12-0", "v1.11.1"),
    "v1.31": Release("3.5.15-0", "v1.11.3"),
    "v1.32": Release("3.5.16-0", "v1.11.3"),
    "v1.33": Release("3.5.24-0", "v1.12.0"),
    "v1.34": Release("3.6.5-0", "v1.12.1"),
    "v1.35": Release("3.6.6-0", "v1.13.1"),
    "v1.36": Release("3.6.8-0", "v1.14.2"),
    "v1.37": Release("3.7.0-0", "v1.14.6"),
    "v1.38": Release("3.7.3-0", "v1.15.0"),
}


def release(version: Version) -> Release:
    """The release of a version's minor; UnplannedError if it is not simulated."""
    try:
        return RELEASES[version.line]
    except KeyError:
        raise UnplannedError(f"the simulation knows {', '.join(RELEASES)}, not {version.line}") from None


def etcd_version(image: str) -> tuple[int, ...]:
    """The version in an image's name, to compare: (3, 6, 5) for the tags `3.6.5-0` and `v3.6.5`."""
    return tuple(int(part) for part in image.rpartition(":")[2].removeprefix("v").partition("-")[0].split("."))


def kubeadm_flags(version: Version) -> list[str]:
    """The flags that this kubeadm gives the kubelet of a node that joins."""
    names = (flag for flag, removed in REMOVED_KUBELET_FLAGS.items() if version.minor < removed)
    return [f"{name}=registry.k8s.io/pause" for name in names]


def unknown_flags(version: Version, flags: Sequence[str]) -> list[str]:
    """The flags that a kubelet of this version refuses."""
    names = [flag.partition("=")[0] for flag in flags]
    return [name for name in names if version.minor >= REMOVED_KUBELET_FLAGS.get(name, version.minor + 1)]
