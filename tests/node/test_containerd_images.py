"""Mounting images with each real containerd that the lab has. `ctr images mount` fails in 2.2.0 and 2.2.1."""

import pytest

from tests.support.lab_cache import cached_files
from tests.support.node.machine import KEEP
from tests.support.node.oci import oci_archive

PATTERNS = {"debian": "rootfs-*/usr/bin/ctr", "2.x": "containerd-v2.2.*/ctr"}
CTR = "env CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS=true ctr --namespace k8s.io"
IMAGE = "registry.k8s.io/etcd:3.6.4-0"
START = """
mkdir /memory && mount -t tmpfs tmpfs /memory && mkdir -p /etc/containerd
printf 'version = 2\nroot = "/memory/root"\ndisabled_plugins = ["io.containerd.grpc.v1.cri"]\n' >/memory/config.toml
setsid containerd --config /memory/config.toml >/containerd.log 2>&1 &
for try in $(seq 100); do ctr version && exit; sleep 0.2; done; cat /containerd.log; exit 1
"""
LIBRARY = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include image-files; find_image_mounter"
# The second layer changes one file and deletes another. With the empty layers, the mount options exceed 255 characters.
LAYERS = [
    {"changed": "first", "deleted": "first", "opt/etcd/bin/etcd": "first"},
    {"changed": "second", ".wh.deleted": ""},
    *({f"empty-{number}": ""} for number in range(8)),
]
FILES = ["./changed:second", "./opt/etcd/bin/etcd:first"]


@pytest.fixture(params=PATTERNS)
def node(bare, request):
    found = cached_files(PATTERNS[request.param])
    bare.must(
        f"rm -rf /var/lib/kubelet /run/containerd; ln -sf {found[-1]} {found[-1].parent}/containerd /usr/local/bin"
    )
    bare.must(START)
    return bare


def load(machine, platforms, flags=""):
    machine.file("/image.tar").write_bytes(oci_archive(platforms, IMAGE))
    machine.must(f"{CTR} images import --all-platforms {flags} /image.tar")


def mounted_files(machine, image=IMAGE):
    script = f"{LIBRARY}; mkdir -p /seen && mount_image {image} /seen && cd /seen && ! touch new 2>/dev/null"
    return sorted(machine.must(f"{script} && grep -r . .").splitlines())


def views(machine, snapshotter="overlayfs"):
    return machine.must(f"{CTR} snapshots --snapshotter {snapshotter} ls").count("upgrade-cp-")


@pytest.mark.parametrize("flags", ["", "--no-unpack"])
def test_all_layers_of_this_platform_are_mounted(node, flags):
    other = [{"changed": "another platform"}]
    load(node, {"linux/s390x": other, "windows/amd64": other, "linux/amd64": LAYERS}, flags)
    assert mounted_files(node) == FILES
    assert node.must(f"{LIBRARY}; binary_directory /seen etcd") == "/opt/etcd/bin\n"


def test_views_and_incomplete_backups_of_killed_actions_are_removed(node):
    load(node, {"linux/amd64": LAYERS})
    mounted_files(node)
    backups, kept = "/var/backups/upgrade-cp", ["11111111-v1.35.4", "22222222-v1.35.4.partial"]
    node.must(f"mkdir -p {backups} && cd {backups} && mkdir {kept[0]}.partial {' '.join(kept)}")
    assert views(node) == 1
    assert node.act("remove-leftovers", kept[0]).code == 0
    assert (views(node), node.must(f"ls {backups}").split()) == (0, kept)


def test_an_image_with_one_layer_is_mounted_by_its_digest(node):
    load(node, {"linux/amd64": [{"only": "layer"}]})
    digest = node.must(f"{CTR} images ls").splitlines()[1].split()[2]
    node.must(f"{CTR} images tag {IMAGE} registry.k8s.io/etcd@{digest}")
    assert mounted_files(node, f"{IMAGE}@{digest}") == ["./only:layer"]


@pytest.mark.parametrize("snapshotter", ["overlayfs", "native"])
def test_an_image_whose_layers_were_discarded_stays_mounted_until_it_is_released(node, snapshotter):
    """`discard_unpacked_layers` deletes them, and the kubelet may remove an image that no pod uses."""
    # the transfer service of 2.x unpacks only for the default snapshotter
    local = "--local" if "--local" in node.must("ctr images import --help") else ""
    load(node, {"linux/amd64": LAYERS}, f"{local} --snapshotter {snapshotter}")
    node.must(f"{CTR} content rm $({CTR} content ls | awk '/^sha256:/ && !/gc.ref/ {{ print $1 }}')")
    assert mounted_files(node) == FILES
    node.must(f"{CTR} images rm --sync {IMAGE}")
    assert (views(node, snapshotter), node.must("cat /seen/changed")) == (1, "second")
    node.must(f"umount /seen; {LIBRARY}; release_images")
    assert views(node, snapshotter) == 0


def test_a_missing_image_is_named(node):
    done = node.run(f"{LIBRARY}; mount_image {IMAGE} /mnt")
    assert (done.code, IMAGE in done.text.splitlines()[-1]) == (1, True)
