"""The files of images in CRI-O's store, which the library that CRI-O uses has written."""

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


OWN = "/memory/own"
STORAGE_CONF, DROP_IN = "/etc/containers/storage.conf", "/etc/crio/crio.conf.d/20-root.conf"


def running(root="/var/lib/containers/storage", imagestore="", driver="overlay", options=""):
    """A stand-in for `crio status config`, which prints the daemon's settings as its TOML encoder writes them."""
    return {
        "/usr/local/bin/crio": f"""#!/bin/sh
[ "$*" = "status --socket /var/run/crio/crio.sock config" ] || exit 1
cat <<'END'
[crio]
  root = "{root}"
  runroot = "/run/containers/storage"
  imagestore = "{imagestore}"
  storage_driver = "{driver}"
  storage_option = ["overlay.mountopt=nodev"{options}]
  [crio.runtime]
    [crio.runtime.runtimes]
      [crio.runtime.runtimes.crun]
        runtime_root = "/run/crun"
END
"""
    }


LAYOUTS = {
    "default": {},
    "graphroot": {STORAGE_CONF: f'[storage]\ndriver = "overlay"\ngraphroot = "{OWN}"\n'},
    "root": {STORAGE_CONF: '[storage]\ngraphroot = "/other"', DROP_IN: f"[crio]\nroot = '{OWN}' # a disk"},
    "imagestore": {DROP_IN: f'[crio]\nroot = "/other"\nimagestore = "{OWN}"\n'},
    "additional": {STORAGE_CONF: f'[storage.options]\nadditionalimagestores = [\n# "/no",\n"/other",\n"{OWN}",\n]\n'},
    "running with a flag": {DROP_IN: '[crio]\nroot = "/other"\n', **running(OWN)},
    "running with imagestore": running(imagestore=OWN),
    "running with an additional store": running(options=f', "overlay.imagestore={OWN}"'),
}


def with_crio(machine, files):
    machine.write("/var/lib/kubelet/config.yaml", "containerRuntimeEndpoint: unix:///var/run/crio/crio.sock\n")
    for path, text in files.items():
        machine.write(path, text)


@pytest.fixture(params=LAYOUTS)
def node(bare, request):
    """A node with CRI-O, whose images are where its configuration says."""
    if not shutil.which("containers-storage"):
        pytest.skip("needs Debian's package containers-storage")
    with_crio(bare, LAYOUTS[request.param])
    graph = OWN if LAYOUTS[request.param] else "/var/lib/containers/storage"
    if graph != OWN:
        bare.must(f"mkdir -p {graph} && mount -t tmpfs tmpfs {graph}")
    bare.must(f"graph={graph}; layer=; {MAKE}")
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


@pytest.mark.parametrize("node", ["additional"], indirect=True)
def test_an_image_may_have_layers_in_two_stores(node):
    node.must(f"""
        set -e; cd /memory; mkdir -p /other four/etc; mount -t tmpfs tmpfs /other
        echo fourth >four/etc/changed; tar -C four -cf four.tar .
        storage="containers-storage -s overlay --graph /other --run /memory/run2 --storage-opt overlay.imagestore={OWN}"
        layer=$($storage create-layer "$(sed 's/.*"layer":"\\([0-9a-f]*\\)".*/\\1/' {OWN}/overlay-images/images.json)")
        $storage applydiff -f four.tar "$layer"; $storage create-image -n example.test/both:1 "$layer"
    """)
    seen = ["./bin/etcd:first", "./bin/etcdctl:third", "./etc/changed:fourth"]
    assert node.must(f"image=example.test/both:1; {SHOW}").splitlines() == seen


@pytest.mark.parametrize(
    ("files", "named"), [(running("/own"), None), (running("/own", driver="btrfs"), "btrfs"), (running("/no"), "/no")]
)
def test_the_plan_learns_why_images_cannot_be_mounted(bare, files, named):
    with_crio(bare, {**files, "/own/overlay/l/x": "", "/etc/kubernetes/manifests/kube-apiserver.yaml": ""})
    reason = bare.fact("system").unmountable
    assert named in reason if named else not reason
