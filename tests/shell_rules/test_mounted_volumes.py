"""A new kubelet is paused until the starting API server authorizes it, and always continues."""

import pytest

from tests.shell_rules.shell import MANIFESTS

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
kubelet_property() { echo 4711; }
kill() { record "kill $* at $clock"; }
"""


@pytest.fixture(autouse=True)
def _node(shell):
    shell.include("mounted-volumes")
    shell.define(NODE)
    shell.write({"/mounts": MOUNTS, f"{MANIFESTS}/etcd.yaml": ""})


def restart(shell, times):
    done = shell.run(f"note_mounted_volumes; true >/calls; {times}; pause_kubelet_for_volumes")
    assert done.code == 0
    return done


def test_the_kubelet_is_paused_from_the_start_of_the_api_server_until_it_may_read_its_volumes(shell):
    assert restart(shell, "starts=10 ready=20").calls == [
        "kill -STOP 4711 at 10",
        "read db at 20",
        "read pvc-4711 at 20",
        "kill -CONT 4711 at 20",
    ]


def test_it_continues_if_the_api_server_exits(shell):
    assert restart(shell, "starts=10 ready=999 exits=15").calls == ["kill -STOP 4711 at 10", "kill -CONT 4711 at 15"]


def test_it_continues_with_a_warning_if_it_is_never_authorized(shell):
    done = restart(shell, "ready=999")
    assert done.calls == ["kill -STOP 4711 at 0", "kill -CONT 4711 at 30"]
    assert "unmount" in done.text


def test_it_is_not_paused_before_it_has_started_the_api_server(shell):
    assert not restart(shell, "starts=999").calls


def test_it_is_not_paused_on_a_node_without_volumes(shell):
    shell.write({"/mounts": MOUNTS.splitlines()[1]})
    assert not restart(shell, "ready=20").calls
