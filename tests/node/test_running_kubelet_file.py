"""A kubelet that was started before the installation of its package keeps its file. dpkg and the process are real."""

import pytest

from tests.support.node.kubelet_unit import FILES, KUBELET, SYSTEMCTL
from tests.support.node.machine import action_line

FILE, ASIDE = "/usr/bin/kubelet", "/usr/bin/.upgrade-cp-running"
START = f"{FILE} >/dev/null 2>&1 & echo $! >/pid"
REPOSITORY = """
mkdir -p /new/DEBIAN /new/usr/bin /debs && cp /kubelet /new/usr/bin/ && touch -d 2020-01-01 /new/usr/bin/kubelet
printf '%s\\n' 'Package: kubelet' 'Version: 1.35.4-1.1' 'Architecture: all' 'Maintainer: t' 'Description: t' \\
    >/new/DEBIAN/control
dpkg-deb -b /new /debs/kubelet_1.35.4-1.1_$(dpkg --print-architecture).deb
cd /debs && dpkg-scanpackages . >Packages
echo 'deb [trusted=yes] file:/debs ./' >/etc/apt/sources.list.d/kubernetes.list
"""


@pytest.fixture
def node(machine):
    """A node after replace-kubelet. The repository's kubelet is a binary, because /proc does not name a script."""
    for path, text in FILES.items():
        machine.write(path, text)
    machine.program("systemctl", SYSTEMCTL.replace("*) exit", "*MainPID*) cat /pid ;; *) exit"))
    machine.write("/kubelet.c", KUBELET.replace("1.34.4", "1.35.4"))
    machine.must(f"cc -o /kubelet /kubelet.c && cp /kubelet {FILE}")
    machine.must(REPOSITORY)
    machine.must(START)
    return machine


def runs_from(node):
    assert not node.file(ASIDE).exists()
    return node.must("readlink /proc/$(cat /pid)/exe").strip()


def install(node):
    return node.act("apt-install-kubelet", "1.35.4")


def hook(node, moment, command):
    node.write("/hook", f"#!/bin/sh\nrm /etc/apt/apt.conf.d/99hook\n{command}\n", 0o755)
    node.write("/etc/apt/apt.conf.d/99hook", f'DPkg::{moment} {{ "/hook"; }};\n', 0o644)


def test_the_running_file_stays_and_matches_the_package(node):
    done = install(node)
    assert done.code == 0, done.text
    assert node.version("kubelet") == "installed 1.35.4-1.1"
    assert runs_from(node) == FILE
    assert node.must(f"date -r {FILE} +%Y").strip() == "2020"
    assert node.held() == {"kubeadm", "kubelet"}


def test_the_file_is_back_after_a_failed_installation(node):
    hook(node, "Pre-Invoke", "exit 1")
    assert install(node).code == 1
    assert runs_from(node) == FILE
    assert install(node).code == 0
    assert runs_from(node) == FILE


@pytest.mark.parametrize("moment", ["Pre-Invoke", "Post-Invoke"])
def test_the_next_attempt_recovers_from_a_killed_action(node, moment):
    hook(node, moment, "kill -KILL 0")
    node.run(f"setsid --wait sh -c '{action_line('apt-install-kubelet', '1.35.4')}'")
    assert node.file(ASIDE).exists()
    assert node.must(f"{FILE} --version") == "Kubernetes v1.35.4\n"
    done = install(node)
    assert done.code == 0, done.text
    assert runs_from(node) == FILE


def test_a_kubelet_that_has_restarted_meanwhile_keeps_the_file_of_the_package(node):
    hook(node, "Post-Invoke", f"kill $(cat /pid); {START}")
    assert install(node).code == 0
    assert runs_from(node) == FILE


def test_a_different_binary_of_the_same_version_is_replaced(node):
    node.must(f"kill $(cat /pid); rm {FILE}; {{ cat /kubelet; echo patched; }} >{FILE}; chmod 755 {FILE}; {START}")
    assert install(node).code == 0
    node.must(f"cmp /kubelet {FILE}")
    assert not node.file(ASIDE).exists()
