"""Reads the declaration `SCENARIO` of each test file in tests/e2e, without importing the file."""

import ast
import hashlib
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

DIRECTORY = Path("tests/e2e")
# What a cluster can have. A trait that no passing scenario declares is published as not tested.
TRAITS = {
    "Systems": (
        "Debian 12",
        "Debian 13",
        "cgroup v2 on a worker",
        "cgroup v2 on a control plane node",
        "AppArmor",
        "Ubuntu",
        "RHEL",
        "Rocky Linux",
        "SELinux",
    ),
    "Runtimes": ("containerd 1.6", "containerd 1.7", "containerd 2", "CRI-O"),
    "CNI plugins": ("bridge", "flannel", "Cilium", "Calico"),
    "IP families": ("IPv4 only", "IPv6 only", "dual stack"),
    "Service proxies": ("iptables", "nftables", "IPVS", "Cilium without kube-proxy"),
    "Topologies": (
        "one control plane node",
        "three control plane nodes",
        "external etcd",
        "keepalived",
        "kube-vip",
    ),
    "Installers": ("kubeadm", "imitations of kubespray and KubeOne", "kubespray", "KubeOne"),
    "Packages": ("apt", "dnf on Debian", "zypper on Debian", "plain binaries", "the official packages and images"),
}
# These have no scenario. docs/reference/tested.md describes the single run with each.
RUN_ONCE = frozenset({"CRI-O", "Calico", "kubespray"})
# A scenario has these, unless it declares another trait of the same kind.
_DEFAULTS = ("Debian 12", "containerd 1.6", "bridge", "IPv4 only", "iptables", "kubeadm", "apt")
_TOPOLOGIES = {"1": "one control plane node", "3": "three control plane nodes"}


class DeclarationError(Exception):
    """A scenario's declaration is missing or invalid."""


@dataclass(frozen=True)
class Scenario:
    """A test file in tests/e2e. The fields from `proves` on are the keys of its `SCENARIO`."""

    file: Path
    in_ci: bool
    builds_archive: bool  # `make dist` downloads, and writes to dist/, so only the first lab runs it
    proves: str
    nodes: Sequence[str]  # "3+2" is a cluster of three control plane nodes and two workers
    versions: str
    has: Sequence[str] = ()
    alone: bool = False  # it counts failed requests, so it needs an idle machine

    def __post_init__(self) -> None:
        if not self.nodes or not all(re.fullmatch(r"[13]\+\d+", cluster) for cluster in self.nodes):
            raise ValueError(f"nodes must be a list such as ['3+2'], not {self.nodes!r}")
        if unknown := set(self.has).difference(*TRAITS.values()):
            raise ValueError(f"TRAITS has no {', '.join(sorted(unknown))}")

    @property
    def name(self) -> str:
        return self.file.stem.removeprefix("test_")

    @property
    def traits(self) -> set[str]:
        traits = {*self.has, *(_TOPOLOGIES[cluster[0]] for cluster in self.nodes)}
        for kind in TRAITS.values():
            if traits.isdisjoint(kind):
                traits.update(set(kind).intersection(_DEFAULTS))
        return traits

    @property
    def cluster(self) -> str:
        """A hash of the declared clusters, so that an earlier pass does not vouch for a trait that is added later."""
        declared = [*sorted(self.nodes), self.versions, *sorted(self.has)]
        return hashlib.sha256("\n".join(declared).encode()).hexdigest()[:8]


def read_scenarios() -> list[Scenario]:
    """All scenarios, sorted by name."""
    return [_read(file) for file in sorted(DIRECTORY.glob("test_*.py"))]


def _read(file: Path) -> Scenario:
    source = file.read_text()
    found = re.search(r"^SCENARIO = (\{$.*?^\})$", source, re.MULTILINE | re.DOTALL)
    advice = "see the section on scenarios in docs/internals/testing.md"
    if not found:
        raise DeclarationError(f"{file} does not declare SCENARIO; {advice}")
    # A file with both marks has tests that CI leaves out.
    in_ci = "mark.ci_cluster" in source and "mark.before_release" not in source
    builds_archive = "current_archive" in source
    try:
        return Scenario(file, in_ci, builds_archive, **ast.literal_eval(found[1]))
    except (SyntaxError, TypeError, ValueError) as error:
        raise DeclarationError(f"SCENARIO in {file} is invalid: {error}; {advice}") from error
