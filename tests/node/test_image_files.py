"""The files of images in CRI-O's store, which the library that CRI-O uses has written."""

from __future__ import annotations

import shutil

import pytest

from tests.support.node.machine import KEEP

LAYERED, SINGLE = "registry.k8s.io/etcd:3.6.8-0", "registry.k8s.io/pause:3.10"
SHOW = f"""
UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; . $lib/container-runtime.sh; . $lib/image-files.sh
find_image_mounter && mkdir -p /seen && mount_image "$image" /seen && cd /seen && grep -r . . | sort
! touch /seen/new 2>/dev/null
"""
# the second layer changes one file of the first and deletes another
MAKE = f"""
set -e
mkdir /memory && mount -t tmpfs tmpfs /memory && cd /memory
storage() {{ containers-storage --storage-driver overlay --graph "$1" --run /memory/run "$2" $3 $4 $5 | sed -n 1p; }}
mkdir -p one/etc one/bin two/etc three/bin
echo first >one/etc/changed; echo first >one/etc/deleted; echo first >one/bin/etcd
echo second >two/etc/changed; touch two/etc/.wh.deleted; echo third >three/bin/etcdctl
for name in one two three; do
    tar -C $name -cf $name.tar .
    layer=$(storage "$graph" create-layer $layer)
    storage "$graph" applydiff -f $name.tar "$layer"
    [ $name != one ] || storage "$graph" create-image -n {SINGLE} "$layer"
done
storage "$graph" create-image -n {LAYERED} "$layer"
"""


@pytest.fixture(params=["/var/lib/containers/storage", "/memory/own"])
def node(bare, request):
    """A node with CRI-O, whose images lie where its configuration says."""
    if not shutil.which("containers-storage"):
        pytest.skip("needs Debian's package containers-storage")
    bare.write("/var/lib/kubelet/config.yaml", "containerRuntimeEndpoint: unix:///var/run/crio/crio.sock\n")
    if request.param.startswith("/memory"):
        bare.write("/etc/containers/storage.conf", f'[storage]\ndriver = "overlay"\ngraphroot = "{request.param}"\n')
    else:
        bare.must(f"mkdir -p {request.param} && mount -t tmpfs tmpfs {request.param}")
    bare.must(f"graph={request.param}; layer=; {MAKE}")
    return bare


def test_the_files_of_all_layers_are_seen(node):
    seen = ["./bin/etcd:first", "./bin/etcdctl:third", "./etc/changed:second"]
    assert node.must(f"image={LAYERED}; {SHOW}").splitlines() == seen


def test_an_image_of_one_layer_is_seen_and_stays_as_it_is(node):
    seen = ["./bin/etcd:first", "./etc/changed:first", "./etc/deleted:first"]
    assert node.must(f"image={SINGLE}; {SHOW}").splitlines() == seen


def test_an_image_that_is_not_there_is_named(node):
    assert (
        "CRI-O has no image registry.k8s.io/etcd:3.6.8\n" in node.run(f"image=registry.k8s.io/etcd:3.6.8; {SHOW}").text
    )
