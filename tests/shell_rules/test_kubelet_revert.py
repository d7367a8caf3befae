"""A kubelet is reverted only to a saved, older version, and the next attempt knows about it."""

import pytest

from tests.shell_rules.shell import KEEP

FAMILIES = {
    "binary": 'downloads=/saved; binary_version() { cat "$2"; }; installed_version() { echo 1.36.3; }',
    "apt": 'kubelet_file() { echo "/saved/$1.deb"; }; installed_revision() { echo 1.36.3; }',
}


def save(shell, family, version):
    shell.include("kubelet-revert")
    shell.stub("install_binary install_file record_holds restore_holds")
    shell.define(FAMILIES[family])
    shell.write(dict.fromkeys(["/saved/kubelet-before", f"{KEEP}/kubelet-before", f"/saved/{version}.deb"], version))


@pytest.mark.parametrize(
    ("family", "calls"),
    [
        ("binary", ["install_binary kubelet 1.35.4 /saved/kubelet-before"]),
        ("apt", ["record_holds", "install_file /saved/1.35.4.deb", "restore_holds"]),
    ],
)
def test_the_revert_is_recorded_before_the_old_kubelet_is_installed(shell, family, calls):
    save(shell, family, "1.35.4")
    done = shell.run(f"revert_kubelet {family}", "sync *")
    assert (done.failed, done.called) == (True, ["sync"])
    done = shell.run(f"revert_kubelet {family}")
    assert (done.code, done.calls[2:]) == (0, calls)
    assert shell.files(KEEP)["stepped-back"] == "kubelet\n"


@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.parametrize(("version", "state"), [("1.36.3", ":"), ("1.37.0", ":"), ("1.35.4", "rm -r /saved")])
def test_nothing_is_installed_without_an_older_kubelet(shell, family, version, state):
    save(shell, family, version)
    done = shell.run(f"{state}; revert_kubelet {family}")
    assert (done.code, done.calls) == (1, [])


@pytest.mark.parametrize(
    ("family", "calls"),
    [("apt", ["include apt-sandbox", "restore_holds"]), ("binary", ["include binary"]), ("unknown", [])],
)
def test_holds_that_an_interrupted_attempt_has_lifted_are_restored(shell, family, calls):
    shell.include("kubelet-revert")
    shell.stub("include restore_holds")
    done = shell.run(f"include_package_family {family}")
    assert (done.code, done.calls) == (not calls, calls)
