"""A new kubelet is paused until the starting API server authorizes it, and always continues."""

import pytest

from tests.shell_rules.shell import KEEP, MANIFESTS

POD = "/var/lib/kubelet/pods/0b7e7dcd-4e6f-4a0c-8f0e-1f8e6f1f2a11"
MOUNTS = f"""
31 1 0:5 / {POD}/volumes/kubernetes.io~projected/kube-api-access-ct5dt rw - tmpfs tmpfs rw
32 1 8:1 /srv {POD}/volumes/kubernetes.io~local-volume/db rw - ext4 /dev/sda1 rw
33 1 8:2 / {POD}/volumes/kubernetes.io~csi/inline/mount rw - ext4 /dev/sda2 rw
34 1 8:3 / {POD}/volumes/kubernetes.io~csi/pvc-4711/mount rw - ext4 /dev/sda3 rw
"""
# The API server runs from `starts` to `exits`, and authorizes from `ready` on. The volume `inline` is no object.
NODE = """
grep() { case $* in *mountinfo) command grep "$1" "$2" /mounts ;; *) command grep "$@" ;; esac; }
starts=0 ready=0 exits=999
local_apiserver() { echo https://cp1; }
call_api() { [ "${4##*/}" != inline ] && [ $clock -ge $ready ] && record "read ${4##*/} at $clock"; }
pids_of() { [ $clock -lt $starts ] || [ $clock -ge $exits ] || echo 7; }
watchdog=infinity
kubelet_property() { echo "$watchdog"; }
systemctl() { [ "$1 $3" = "kill kubelet" ] && record "${2#--signal=} at $clock"; }
"""


@pytest.fixture(autouse=True)
def _node(shell):
    shell.include("mounted-volumes")
    shell.define(NODE)
    shell.write({"/mounts": MOUNTS, f"{MANIFESTS}/etcd.yaml": "", f"{KEEP}/exchange/files": ""})


def restart(shell, times, function="pause_kubelet_for_volumes"):
    done = shell.run(f"note_mounted_volumes; true >/calls; {times}; {function}")
    assert done.code == 0
    return done


def test_the_kubelet_is_paused_from_the_start_of_the_api_server_until_it_may_read_its_volumes(shell):
    assert restart(shell, "starts=10 ready=20").calls == [
        "STOP at 10",
        "read db at 20",
        "read pvc-4711 at 20",
        "CONT at 20",
    ]


def test_it_continues_if_the_api_server_exits(shell):
    assert restart(shell, "starts=10 ready=999 exits=15").calls == ["STOP at 10", "CONT at 15"]


def test_it_continues_with_a_warning_if_it_is_never_authorized(shell):
    done = restart(shell, "ready=999")
    assert done.calls == ["STOP at 0", "CONT at 30"]
    assert "unmount" in done.text


def test_it_is_not_paused_before_it_has_started_the_api_server(shell):
    assert not restart(shell, "starts=999").calls


def test_it_is_not_paused_on_a_node_without_volumes(shell):
    shell.write({"/mounts": MOUNTS.splitlines()[1]})
    assert not restart(shell, "ready=20").calls


@pytest.mark.parametrize(
    ("watchdog", "continued"), [("0", 30), ("26s", 10), ("46s 500ms", 20), ("1min 6s", 30), ("1h", 30)]
)
def test_the_pause_ends_before_the_watchdog_would_abort_the_kubelet(shell, watchdog, continued):
    assert restart(shell, f"ready=999 watchdog='{watchdog}'").calls == ["STOP at 0", f"CONT at {continued}"]


def test_a_very_short_watchdog_allows_no_pause(shell):
    done = restart(shell, "ready=999 watchdog=5s")
    assert not done.calls
    assert "WatchdogSec" in done.text


@pytest.mark.parametrize(
    ("state", "continued"),
    [
        ("ready=15; echo 40", 15),
        ("ready=999; echo 20", 20),
        ("ready=999; echo 300", 30),
        ("clock=50 ready=999; echo 40", 50),
    ],
    ids=["authorized", "its own end", "a slow node", "overdue"],
)
def test_an_interrupted_pause_is_finished(shell, state, continued):
    calls = restart(shell, f"{state} >$exchange/paused-until", "finish_kubelet_pause").calls
    assert [call for call in calls if not call.startswith("read")] == [f"CONT at {continued}"]


def test_a_pause_that_had_not_begun_is_made_up_for_unless_the_node_has_rebooted(shell):
    assert restart(shell, "ready=999", "finish_kubelet_pause").calls == ["CONT at 0"], "the kubelet was never stopped"
    late = restart(shell, "touch $exchange/started; starts=10 ready=999", "finish_kubelet_pause")
    assert late.calls == ["CONT at 0", "STOP at 10", "CONT at 40"]
    rebooted = restart(shell, "rm $exchange/paused-until; true >/mounts; ready=999", "finish_kubelet_pause")
    assert rebooted.calls == ["CONT at 0"]
