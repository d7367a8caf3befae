"""A hold that an installation lifts is restored, even if its action is killed."""

import pytest

UNITS = "/etc/systemd/system"
WATCH = f"$(sed -n 's/^ExecStart=//p' {UNITS}/*.wants/resume-upgrade-cp-holds.service)"
INSTALL = "record_holds; echo install kubelet >/selections"


@pytest.fixture(autouse=True)
def _held(shell):
    shell.include("apt packages")
    shell.programs(**{"dpkg-query": "cat /selections", "apt-mark": 'echo "$*" >/selections'})
    shell.write({"/selections": "hold kubelet\n"})


def test_the_action_restores_it_and_leaves_no_unit(shell):
    assert shell.run(INSTALL).code == 0
    assert (shell.must("cat /selections").split(), shell.files(UNITS)) == (["hold", "kubelet"], {})


def test_systemd_restores_it_after_sigkill(shell):
    shell.run(f"{INSTALL}; kill -KILL $$")
    assert shell.must("cat /selections").split() == ["install", "kubelet"]
    assert shell.run(WATCH).code == 0
    assert (shell.must("cat /selections").split(), shell.files(UNITS)) == (["hold", "kubelet"], {})


def test_a_node_without_holds_needs_no_unit(shell):
    shell.write({"/selections": "install kubelet\n"})
    assert "systemctl" not in shell.run(INSTALL).called
