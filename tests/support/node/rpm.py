"""Nodes with the real dnf and zypper."""

import subprocess
from collections.abc import Iterator

import pytest

from tests.node.rpm_roots import MANAGERS, REPO_FILES, REVISION, roots
from tests.support.node.kubelet_unit import FILES, SYSTEMCTL
from tests.support.node.machine import Machine, Overlays, Result, system_overlays

OLD, NEW = f"1.34.4-{REVISION}", f"1.35.4-{REVISION}"
# everything that belongs to the system, except logs, locks, the signing key, completion data and zypper's copy of the
# database
SYSTEM = """
rpm -qa | grep -v gpg-pubkey | sort
find /etc/yum.repos.d /etc/dnf /etc/zypp /var/cache/dnf /var/cache/zypp -type f \\
    ! -name '*lock.pid' ! -name packages.db ! -path '*@System*' -printf '%p %s %T@\\n' | sort
"""
HOLDS = {"dnf": "/etc/dnf/plugins/versionlock.list", "zypper": "/etc/zypp/locks"}


class Node(Machine):
    """A node with rpm packages."""

    family: str

    def install(self, package: str, version: str = "1.35.4") -> Result:
        line = (f"v{version[:4]}",) if package == "kubeadm" else ()
        return self.act(f"{self.family}-install-{package}", version, *line)

    def fetch(self, version: str = "1.35.4") -> Result:
        return self.act(f"{self.family}-fetch-packages", version, f"v{version[:4]}")

    def revisions(self, package: str) -> list[str]:
        return self.run(f"rpm -q --qf '%{{VERSION}}-%{{RELEASE}}\\n' {package}").text.splitlines()

    @property
    def source(self) -> str:
        return self.file(REPO_FILES[self.family]).read_text()

    @property
    def holds(self) -> str:
        dnf5 = self.file("/etc/dnf/versionlock.toml")
        return (dnf5 if dnf5.exists() else self.file(HOLDS[self.family])).read_text()


@pytest.fixture(scope="session")
def rpm_overlays() -> Iterator[Overlays]:
    kept = roots()
    with system_overlays(kept / "repo") as overlays:
        # an overlay's layers may not be nested
        copy = ["cp", "--archive", *(str(kept / family) for family in MANAGERS), "/mnt"]
        subprocess.run(["nsenter", f"--target={overlays.pid}", "--mount", *copy], check=True, timeout=60)
        yield overlays


@pytest.fixture(params=MANAGERS)
def node(rpm_overlays: Overlays, request: pytest.FixtureRequest) -> Iterator[Node]:
    """A node at v1.34.4. dnf excludes Kubernetes and locks the kubelet's version; zypper locks kubeadm and kubelet."""
    family: str = request.param
    with rpm_overlays.boot(f"{family}-{id(request)}", f"/mnt/{family}:/") as machine:
        node = Node(machine.pid, machine.upper.parent.name)
        node.family = family
        for path, text in FILES.items():
            file = node.file(path)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
        node.program("systemctl", SYSTEMCTL)
        yield node
