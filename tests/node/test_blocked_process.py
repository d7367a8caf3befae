"""The reason for a process that hangs is what blocks it, and never a routine line of its log."""

import pytest

from tests.support.node.machine import KEEP

LIBRARIES = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include component-health"
MOUNT = "/var/lib/kubelet/pods/0b7d9cbb/volumes/kubernetes.io~nfs/my data"
# FUSE without a server: every request waits
OPTIONS = "fd=7,rootmode=40000,user_id=0,group_id=0"
HANG = f"mkdir -p '{MOUNT}' && [ -c /dev/fuse ] && exec 7<>/dev/fuse && mount -i -t fuse.nfs -o {OPTIONS} nfs '{MOUNT}'"
INFO = 'I1214 17:21:13.058216 36153 dynamic_cafile_content.go:157] "Starting controller" name="invalid-ca"'


def test_a_kubelet_that_hangs_names_the_mount(bare):
    bare.program("journalctl", f"#!/bin/sh\necho '{INFO}'\n")
    bare.write("/hangs.c", f'#include <sys/vfs.h>\nstruct statfs s; int main() {{ return statfs("{MOUNT}", &s); }}\n')
    bare.must("cc -o /usr/local/bin/kubelet /hangs.c")
    done = bare.run(f"""{HANG} || exit 99
        kubelet >/dev/null 2>&1 7>&- &
        until grep -qs kubelet /proc/$!/comm; do :; done
        {LIBRARIES}; _hang_reason kubelet; kill -KILL $!""")
    if done.code == 99:
        pytest.skip("this machine cannot mount FUSE")
    assert "blocked in the kernel" in done.text
    assert MOUNT.replace(" ", "\\040") in done.text
    assert "Starting controller" not in done.text


def test_a_process_that_only_sleeps_is_not_blocked(bare):
    assert bare.must(f"{LIBRARIES}; blocked_on etcd $$").strip() == ""


@pytest.mark.parametrize(
    ("lines", "reason"),
    [
        ([INFO], ""),
        (['{"level":"info","msg":"invalid, but routine"}'], ""),
        (["W1214 17:21:13.0 1 a.go:1] harmless", INFO, "Started kubelet.service - kubelet."], ""),
        (["E1214 17:21:13.0 1 a.go:1] no route", INFO], "no route"),
        ([INFO, "cannot open /etc/x"], "cannot open /etc/x"),
    ],
)
def test_a_routine_line_is_never_the_reason(bare, lines, reason):
    bare.write("/log", "".join(f"{line}\n" for line in lines))
    assert bare.must(f"{LIBRARIES}; fatal_line </log").strip() == reason
