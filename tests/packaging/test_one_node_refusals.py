"""tools/one-node-test.sh refuses a machine that it could harm.

It runs in a chroot without a network that has only a shell and `id`, so a refusal that fails can do no damage.
"""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

pytestmark = pytest.mark.root

SCRIPT = Path(__file__).parents[2] / "tools/one-node-test.sh"
FLAG = "--destroy-this-machine"


@pytest.fixture
def root(tmp_path):
    programs = ("/bin/sh", "/usr/bin/id")
    libraries = re.findall(r"(/\S+) \(0x", subprocess.check_output(["ldd", *programs], text=True))
    for file in {*programs, *libraries}:
        shutil.copy(file, create(tmp_path, file))
    shutil.copy(SCRIPT, tmp_path / "test.sh")
    create(tmp_path, "/dev/null").chmod(0o666)
    tmp_path.chmod(0o755)
    return tmp_path


def create(root, path, text=""):
    file = root / path.lstrip("/")
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    return file


def refusal(root, *words, user=0):
    before = sorted(root.rglob("*"))
    command = ["unshare", "--net", "chroot", f"--userspec={user}:{user}", root, "/bin/sh", "/test.sh", *words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stdout) == (2, ""), done.stderr
    assert sorted(root.rglob("*")) == before
    return done.stderr


def test_it_needs_the_flag_and_root(root):
    assert FLAG in refusal(root)
    assert FLAG in refusal(root, "--to", "v1.34.3")
    assert "sudo" in refusal(root, FLAG, user=1000)


@pytest.mark.parametrize(
    "path",
    ["/etc/kubernetes/kubelet.conf", "/etc/kubernetes/manifests/etcd.yaml", "/var/lib/etcd/member", "/var/lib/k0s"],
)
def test_it_refuses_the_files_of_a_cluster(root, path):
    create(root, path)
    assert path in refusal(root, FLAG)


def test_it_refuses_a_running_cluster(root):
    create(root, "/proc/7/comm", "kube-apiserver\n")
    assert "kube-apiserver" in refusal(root, FLAG)


def test_installed_packages_are_not_a_cluster(root):
    create(root, "/etc/kubernetes/manifests/.kubelet-keep")
    create(root, "/proc/7/comm", "containerd\n")
    assert "systemd" in refusal(root, FLAG, "--from=1.33.4")


@pytest.mark.parametrize(
    ("words", "named"),
    [
        ((FLAG, "--to", "v1.34"), "v1.34 "),
        ((FLAG, "--to"), "--to"),
        (("--image", FLAG), "--image"),
        ((f"{FLAG}=false",), "unknown"),
        ((FLAG, "--dry-run"), "--dry-run"),
    ],
)
def test_it_refuses_wrong_arguments(root, words, named):
    assert named in refusal(root, *words)
