"""A node whose replacement of containerd is interrupted restores the old files, and starts its kubelet."""

import pytest

GUARD = "/var/lib/upgrade-cp/containerd"
UNITS = "/etc/systemd/system"
UNIT = "resume-upgrade-cp-containerd.service"
REPLACED = "start_guard && set_restore_point && exchange_files"
RELOAD = "systemctl daemon-reload"
ASK = "systemctl is-system-running"
RELEASE = "systemctl start --no-block kubelet"
DISABLE = "sync -d /etc/systemd/system/multi-user.target.wants"
BOOT, WATCH = (f"$(sed -n 's/^{key}=//p' {UNITS}/*.wants/{UNIT})" for key in ("ExecStartPre", "ExecStart"))


@pytest.fixture(autouse=True)
def _staged(shell):
    shell.include("containerd-guard")
    shell.define("exchange=$guard")
    shell.write({"/opt/containerd": "old", "/new/opt/containerd": "new"})
    assert shell.run("prepare_exchange /new").code == 0


def installed(shell):
    return shell.must("cat /opt/containerd")


def test_the_restore_point_is_on_disk_and_is_restored_before_containerd_starts(shell):
    assert shell.run("start_guard").code == 0
    assert "Before=containerd.service kubelet.service" in shell.files(UNITS)[UNIT]
    assert shell.run("set_restore_point").calls == [
        "sync -d /opt",
        f"sync -d {GUARD}/files {GUARD} /var/lib/upgrade-cp",
    ]


def test_the_guard_restores_containerd_when_the_action_has_died(shell):
    shell.run(REPLACED)
    done = shell.run(WATCH)
    restart = [RELOAD, "systemctl reset-failed containerd", "systemctl restart containerd"]
    assert (done.code, done.calls) == (0, [ASK, "sync -d /opt", *restart, f"sync -d {GUARD}", RELEASE, DISABLE])
    assert shell.files("/opt") == {"containerd": "old"}
    assert shell.files(UNITS) == {}
    assert not shell.exists(GUARD)


def test_nothing_is_replaced_without_a_guard_and_a_restore_point(shell):
    for failing in ("systemctl restart *", "sync -d /opt"):
        assert shell.run(f"{REPLACED}; echo $?", failing).text == "1"
        assert not shell.exists(f"{GUARD}/armed")
    assert installed(shell) == "old"


def test_the_action_learns_of_a_restore_point_that_cannot_be_created(shell):
    assert shell.run(f"mkdir $guard/armed; {REPLACED} || exit 42").code == 42


def test_the_action_removes_the_guard_once_the_kubelet_has_started(shell):
    assert shell.run(f"{REPLACED} && restore_and_remove_guard", RELEASE).code == 1
    assert shell.exists(f"{UNITS}/{UNIT}")
    assert shell.run("restore_and_remove_guard").code == 0
    assert (shell.files(UNITS), installed(shell)) == ({}, "old")


def test_files_that_have_passed_their_test_are_kept(shell):
    shell.spy("rm")
    assert shell.run(f"{REPLACED}; keep_current_files", "rm *armed").code == 1
    assert shell.run("keep_current_files").code == 0
    assert shell.run(f"{BOOT} && {WATCH}").calls == [ASK, ASK, RELEASE, DISABLE]
    assert shell.files("/opt") == {"containerd": "new"}


@pytest.mark.parametrize("running", [True, False])
def test_after_a_boot_containerd_needs_a_restart_only_if_it_already_runs(shell, running):
    shell.run(REPLACED)
    done = shell.run(BOOT, "" if running else "systemctl is-active *")
    assert (done.code, installed(shell)) == (0, "old")
    assert RELOAD in done.calls
    assert shell.exists(f"{GUARD}/armed") == running


def test_the_guard_stays_until_it_has_succeeded(shell):
    shell.run(REPLACED)
    shell.programs(sleep="")
    for command, failing in [(BOOT, "sync *"), (BOOT, RELOAD), (WATCH, "sync *"), (WATCH, RELEASE)]:
        done = shell.run(command, failing)
        assert (done.code, done.called[-1]) == (1, failing.split()[0])
        assert shell.exists(f"{UNITS}/{UNIT}")


def test_containerd_gets_more_time_on_a_slow_node(shell):
    shell.stub("timeout")
    assert "timeout 360 systemctl restart containerd" in shell.run("SLOWNESS=3; restart_containerd").calls
