"""Static pods that mount a renewed file are restarted. Containers are processes with mounts like the kubelet's."""

import pytest

from tests.support.node.machine import KEEP, Machine

FILE = "/etc/kubernetes/admin.conf"
STATIC, FROM_API = "0123456789abcdef" * 2, "01234567-89ab-cdef-0123-456789abcdef"
CONTAINER = """\
log=/var/lib/kubelet/pods/$1/containers/kube-vip/1a2b3c4d
mkdir -p "${log%/*}" && touch "$log" /termination-log /mounted
mount --bind "$log" /termination-log && mount --bind "$2" /mounted && touch /up && exec sleep 60
"""
ACTION = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; . $lib/exchange-undo.sh; . $lib/stale-pods.sh"
RENAME = f"echo new >{FILE}.new && mv {FILE}.new {FILE}"


@pytest.mark.parametrize(
    ("uid", "mounted", "change", "restarted"),
    [
        (STATIC, FILE, RENAME, True),
        (STATIC, FILE, f"echo new >{FILE}", True),
        (STATIC, FILE, "true", False),
        (STATIC, "/etc/kubernetes/kubelet.conf", RENAME, False),
        (FROM_API, FILE, RENAME, False),
    ],
    ids=["replaced", "overwritten", "unchanged", "another file", "no static pod"],
)
def test_only_stale_pods_are_restarted(bare: Machine, uid: str, mounted: str, change: str, *, restarted: bool) -> None:
    for file in (FILE, "/etc/kubernetes/kubelet.conf", "/etc/kubernetes/manifests/kube-apiserver.yaml"):
        bare.write(file, "old\n")
    bare.write("/container", CONTAINER)
    start = f"unshare --mount sh /container {uid} {mounted} >/dev/null 2>&1 && echo ended || touch /stopped"
    runtime = bare.start(start)
    bare.must("until [ -e /up ]; do sleep 0.05; done")
    bare.must(f"{ACTION}; record_mounted_credentials; {change}")
    said = bare.must(f"{ACTION}; record_mounted_credentials; restart_stale_pods")
    assert said == f"restarting the static pod's container kube-vip, which mounts the renewed {FILE}\n" * restarted
    if restarted:
        runtime.wait(timeout=10)
    else:
        assert not bare.file("/stopped").exists()
        bare.power_off(runtime)


@pytest.mark.parametrize("replaced_earlier", [False, True])
@pytest.mark.parametrize(
    "layout",
    ["mkdir -p /ostree/0/etc/kubernetes; mount --bind /ostree/0/etc/kubernetes", "mount -t tmpfs tmpfs"],
    ids=["ostree or a btrfs subvolume", "a separate file system"],
)
def test_a_mount_is_found_wherever_the_file_is_in_its_file_system(bare, layout, replaced_earlier):
    bare.must(f"mkdir -p /etc/kubernetes; {layout} /etc/kubernetes")
    for file in (FILE, "/etc/kubernetes/manifests/kube-apiserver.yaml"):
        bare.write(file, "old\n")
    bare.write("/container", CONTAINER)
    runtime = bare.start(f"unshare --mount sh /container {STATIC} {FILE}; true")
    bare.must("until [ -e /up ]; do sleep 0.05; done")
    if replaced_earlier:
        bare.must(RENAME.replace("echo new", "echo older"))
    assert FILE in bare.must(f"{ACTION}; record_mounted_credentials; {RENAME}; restart_stale_pods")
    runtime.wait(timeout=10)
