"""The released program: its build is reproducible, it needs no Python, and krew installs it."""

import shutil
import subprocess
import sys
from hashlib import sha256
from pathlib import Path

import pytest

from kubectl_upgrade import full_version
from release.archive import name
from release.krew import MANIFEST
from tests.packaging import real_krew

pytestmark = pytest.mark.before_release

ROOT = Path(__file__).parents[2]
# a kubeconfig whose credential plugin prints the library path that it gets
KUBECONFIG = """\
apiVersion: v1
kind: Config
current-context: a
contexts: [{name: a, context: {cluster: a, user: a}}]
clusters: [{name: a, cluster: {server: "https://127.0.0.1:1"}}]
users:
- name: a
  user:
    exec:
      apiVersion: client.authentication.k8s.io/v1
      interactiveMode: Never
      command: /bin/sh
      args: [-c, env >/env; exit 1]
"""


@pytest.fixture(scope="module", autouse=True)
def version() -> str:
    """The checkout's version when the builds start. A later commit, such as one of the proof's results, changes it."""
    return full_version()


@pytest.fixture(scope="module")
def archive(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The archive of the second build. The first build has to be equal."""
    digests = []
    for _ in range(2):
        subprocess.run(["make", "dist", f"PYTHON={sys.executable}"], cwd=ROOT, check=True, timeout=1800)
        digests.append(sha256((ROOT / "dist" / name()).read_bytes()).hexdigest())
    assert digests[0] == digests[1]
    return Path(shutil.copy(ROOT / "dist" / name(), tmp_path_factory.mktemp("dist")))


@pytest.fixture(scope="module")
def minimal_debian(tmp_path_factory: pytest.TempPathFactory, archive: Path) -> Path:
    """A minimal Debian with the archive unpacked in /opt."""
    root = tmp_path_factory.mktemp("bare")
    subprocess.run(["debootstrap", "--variant=minbase", "bookworm", root], check=True, timeout=1800)
    subprocess.run(["tar", "-xzf", archive, "-C", root / "opt"], check=True, timeout=300)
    return root


def _run(root: Path, *words: str, code: int = 0) -> str:
    command: list[str | Path] = ["chroot", root, "/opt/upgrade-cp/kubectl-upgrade_cp", *words]
    environment = {"PATH": "/usr/sbin:/usr/bin:/bin", "HOME": "/root", "LD_LIBRARY_PATH": "/its/own"}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == code, done.stderr
    return done.stdout


def test_the_archive_is_small(archive: Path) -> None:
    assert archive.stat().st_size <= 25e6


def test_the_program_needs_no_python(minimal_debian: Path, version: str) -> None:
    assert not [*minimal_debian.glob("usr/bin/python*")]
    assert "Exit codes" in _run(minimal_debian, "--help")
    assert _run(minimal_debian, "--version") == f"{version}\n"
    plan = _run(minimal_debian, "rehearse", "--pace", "0")
    (minimal_debian / "p.yaml").write_text(plan)
    assert "valid" in _run(minimal_debian, "validate", "/p.yaml")
    assert "on nodes: host, kubelet-config" in _run(minimal_debian, "explain", "cgroup-v1")
    assert "plan --repair" in _run(minimal_debian, "explain", "guides/recovery")
    assert "/share/docs/samples/prometheus-hook.py" in _run(minimal_debian, "explain", "guides/hooks")


def test_programs_that_it_starts_use_the_systems_libraries(minimal_debian: Path) -> None:
    (minimal_debian / "kubeconfig").write_text(KUBECONFIG)
    # ssh has to exist, but is not used
    (minimal_debian / "usr/bin/ssh").symlink_to("false")
    _run(minimal_debian, "check", "--kubeconfig", "/kubeconfig", code=6)
    printed = (minimal_debian / "env").read_text()
    assert "LD_LIBRARY_PATH=/its/own\n" in printed
    assert "_PYI_" not in printed


def test_krew_installs_the_program(archive: Path, tmp_path: Path) -> None:
    environment = real_krew.set_up(tmp_path)
    subprocess.run([ROOT / "release/krew-install.sh", MANIFEST, archive], env=environment, check=True, timeout=300)
    assert "Exit codes" in subprocess.check_output(["kubectl", "upgrade-cp", "--help"], env=environment, text=True)
