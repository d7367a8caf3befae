"""The sandbox keeps scripts away from the host."""

import pytest

from tests.shell_rules.sandbox import SandboxError, sandbox


def test_it_has_no_files_devices_processes_or_network_of_the_host(shell, tmp_path):
    assert not shell.exists(str(tmp_path))
    assert not shell.exists("/sys")
    assert shell.names("/run") == set()
    assert shell.names("/dev") == {"null"}
    assert set(shell.must("cat /proc/[0-9]*/comm").split()) <= {"sh", "cat"}
    assert shell.must("tail -qn +2 /proc/net/route /proc/net/unix") == ""


def test_what_it_shares_with_the_host_is_not_writable(shell):
    assert shell.must("find /usr /bundle /proc/sys/vm /proc/sys/kernel -maxdepth 1 -writable") == ""
    assert shell.must("cat /proc/self/uid_map").split() == ["0", "65533", "1"]


def test_a_script_cannot_make_the_bundle_writable(shell):
    shell.must("! mount -o remount,bind,rw /bundle && ! umount /bundle && ! touch /bundle/new")


def test_an_unexpected_mount_is_refused(sandbox_bundle):
    with sandbox(sandbox_bundle) as started:
        assert started.run("mount -t tmpfs tmpfs /run") == (0, "")
        with pytest.raises(SandboxError):
            started.verify_isolation()
