"""Fixtures: private copies of this machine, with a repository of made-up packages."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.node.machine import Deb, Machine, Overlays, system_overlays

PREPARE = """
rm -rf /etc/apt/sources.list.d/* /var/lib/apt/lists/*
rm -f /etc/apt/apt.conf.d/*appstream /etc/apt/apt.conf.d/*packagekit # hooks of a desktop, which slow down apt
: >/etc/apt/sources.list
dpkg --purge --force-all kubeadm kubelet kubectl >/dev/null 2>&1
echo 'deb [trusted=yes] file:/repo/core:/stable:/v1.34/deb/ ./' >/etc/apt/sources.list.d/kubernetes.list
apt-get -qq update && apt-get -qq install -y kubeadm kubelet kubectl && apt-mark hold kubeadm kubelet
"""


DEBS = (
    *(Deb(name, "1.34.4-1.1") for name in ("kubeadm", "kubelet", "kubectl", "cri-tools")),
    *(Deb(name, "1.35.4-1.1") for name in ("kubeadm", "kubectl")),
    Deb("kubeadm", "1.35.4-1.2"),
    Deb("kubelet", "1.35.4-1.1", removed="--pod-infra-container-image"),
    Deb("kubeadm", "1.36.0-1.1", depends="surprise (>= 1.36)"),
    Deb("surprise", "1.36.0-1.1"),
    Deb("kubeadm", "1.37.0-1.1", depends="cri-tools (>= 1.37)", suggests="surprise"),
    Deb("surprise", "1.37.0-1.1"),
    Deb("cri-tools", "1.37.0-1.1"),
    Deb("kubeadm", "1.39.0-1.1"),
    Deb("kubelet", "1.39.0-1.1", kib=10**9),
)


@pytest.fixture(scope="session")
def repository(tmp_path_factory: pytest.TempPathFactory) -> Path:
    if not Path("/usr/bin/dpkg-scanpackages").exists():
        pytest.skip("needs a Debian machine with dpkg-dev")
    folder = tmp_path_factory.mktemp("repository")
    folder.chmod(0o755)  # apt reads repositories as its own user
    for deb in DEBS:
        deb.build(folder)
    for pool in (folder / "core:" / "stable:").iterdir():
        packages = subprocess.run(
            ["dpkg-scanpackages", "--multiversion", "."], cwd=pool / "deb", check=True, capture_output=True, timeout=60
        )
        (pool / "deb" / "Packages").write_bytes(packages.stdout)
    return folder


@pytest.fixture(scope="session")
def overlays(repository: Path) -> Iterator[Overlays]:
    with system_overlays(repository) as overlays:
        yield overlays


@pytest.fixture(scope="session")
def guide(overlays: Overlays) -> str:
    """The layers of a node at v1.34.4, installed as in kubeadm's guide, except that kubectl is not on hold."""
    with overlays.boot("guide", keep=True) as machine:
        machine.must(PREPARE)
    return "/mnt/guide/up:/"


@pytest.fixture
def bare(overlays: Overlays, request: pytest.FixtureRequest) -> Iterator[Machine]:
    """An unchanged copy of this machine."""
    with overlays.boot(f"bare-{id(request)}") as machine:
        yield machine


@pytest.fixture
def machine(overlays: Overlays, guide: str, request: pytest.FixtureRequest) -> Iterator[Machine]:
    """A node at v1.34.4 with kubeadm and kubelet on hold."""
    with overlays.boot(f"machine-{id(request)}", guide) as machine:
        yield machine
