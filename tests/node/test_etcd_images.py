"""Backups and trials with real etcd binaries, in images that have no etcdutl."""

import pytest

from kubectl_upgrade.model.run.tagged_lines import Tag
from tests.node import real_etcd
from tests.node.manifests import manifest
from tests.node.real_etcd import await_health, built, etcdctl, flags, member, peer_url
from tests.support.node.machine import KEEP

MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"
BACKUP = "/var/backups/upgrade-cp/0123-v1.34.1"
# Each image's directory, and its files with the minor and the binary that they are. The first two follow
# cluster/images/etcd/Makefile of Kubernetes v1.33.4 and v1.34.3, without the binaries that nothing here can use.
OF_3_6 = {"etcd": ("3.6", "etcd"), "etcdctl": ("3.6", "etcdctl")}
IMAGES = {
    "3.5.21-0": ("/usr/local/bin", {"etcd": ("3.5", "etcd"), "etcdctl": ("3.5", "etcdctl")}),
    "3.6.4-0": ("/usr/local/bin", OF_3_6 | {"etcdctl-3.5.21": ("3.5", "etcdctl"), "etcdctl-3.6.4": ("3.6", "etcdctl")}),
    "3.6.4-minimal": ("/usr/local/bin", OF_3_6),
    "3.6.5-vendor": ("/opt/vendor/bin", OF_3_6 | {"etcdutl": ("3.6", "etcdutl")}),
}
# What try-control-plane does with etcd. With a second image it is the trial of a rollback to another minor.
TRIAL = f"""set -u; UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include trial-components trial-errors
trial_dir=/trial backup= new_snapshot=yes version=v1.34.1 emulated=
not_tried() {{ echo skipped; exit 0; }}
mount_image() {{ mount --bind "/images/${{1##*:}}" "$2"; }}
if [ "$1" != start ]; then
    mkdir $trial_dir && mount -t tmpfs tmpfs $trial_dir && mkdir $trial_dir/data
    add_pod etcd /target.yaml; add_pod etcd-today {MANIFEST}
    for name in etcd etcd-today; do build_pod_root $name "$(cat $trial_dir/$name/image-name)" || exit 1; done
    copy_data
    exec unshare --net --pid --fork --kill-child sh $0 start $1
fi
ip link set lo up; mount -t proc proc $trial_dir/etcd/root/proc
[ "$2" != downgrade ] || downgrade_copy
start_component etcd; await_component etcd etcd_serves; require_etcd_write
trial_etcdctl get key --print-value-only
"""
VOLUMES = """\
    volumeMounts: [{name: etcd-data, mountPath: /var/lib/etcd1}, {name: certs, mountPath: /etc/kubernetes}]
  volumes: [{name: etcd-data, hostPath: {path: /var/lib/etcd1}}, {name: certs, hostPath: {path: /etc/kubernetes}}]
"""


def etcd_manifest(tag):
    return manifest("etcd", *flags(), image=f"registry.k8s.io/etcd:{tag}") + VOLUMES


def unpack(machine, tag, root):
    directory, files = IMAGES[tag]
    copies = (f"cp -L {built(line)}/{binary} {root}{directory}/{name}" for name, (line, binary) in files.items())
    machine.must(f"mkdir -p {root}{directory} && {' && '.join(copies)}")


@pytest.fixture
def node(bare):
    bare.must(f"rm -rf /etc/kubernetes /var/backups /usr/local/bin/etcd*; {real_etcd.CERTIFICATES}")
    return bare


def running(machine, tag):
    unpack(machine, tag, "")
    machine.write(MANIFEST, etcd_manifest(tag))
    return member(machine, f"env PATH={IMAGES[tag][0]}:/usr/bin etcd {' '.join(flags())}")


def write_key(machine, tag):
    path = f"PATH={IMAGES[tag][0]}:$PATH"
    machine.must(f"{path}; for try in $(seq 20); do {etcdctl()} put key value && exit; done; tail /etcd.log; exit 1")


@pytest.mark.parametrize("tag", ["3.5.21-0", "3.6.4-0"])
def test_a_backup_is_restored_with_its_own_etcdutl(node, tag):
    with running(node, tag):
        write_key(node, tag)
        done = node.act("backup-etcd", "v1.34.1")
        node.must(f"{etcdctl()} put key later")
    assert done.code == 0, done.text
    restore = f"--data-dir /var/lib/etcd1 --name m1 --initial-cluster m1={peer_url()} --initial-advertise-peer-urls"
    node.must(f"rm -r /var/lib/etcd1 && {BACKUP}/etcdutl snapshot restore {BACKUP}/etcd.db {restore} {peer_url()}")
    with member(node, f"etcd {' '.join(flags())}"):
        await_health(node)
        assert node.must(f"{etcdctl()} get key --print-value-only") == "value\n"
        assert node.must(f"{etcdctl()} put key again && {etcdctl()} get key --print-value-only") == "OK\nagain\n"


@pytest.mark.parametrize(("tag", "has_etcdutl"), [("3.6.4-minimal", False), ("3.6.5-vendor", True)])
def test_other_images_are_backed_up(node, tag, has_etcdutl):
    with running(node, tag):
        write_key(node, tag)
        done = node.act("backup-etcd", "v1.34.1")
    assert done.code == 0, done.text
    assert node.file(f"{BACKUP}/etcd.db").exists()
    assert (node.file(f"{BACKUP}/etcdutl").exists(), bool(Tag.WARNING.texts(done.text.splitlines()))) == (
        has_etcdutl,
        not has_etcdutl,
    )


@pytest.mark.parametrize(
    ("current", "target", "direction", "result"),
    [
        ("3.5.21-0", "3.5.21-0", "upgrade", "value"),
        ("3.5.21-0", "3.6.4-0", "upgrade", "value"),
        ("3.6.4-0", "3.6.4-0", "upgrade", "value"),
        ("3.6.4-0", "3.5.21-0", "downgrade", "value"),
        ("3.6.4-minimal", "3.6.5-vendor", "upgrade", "value"),
        ("3.6.4-minimal", "3.6.4-minimal", "upgrade", "skipped"),
    ],
)
def test_a_trial_copies_the_data(node, current, target, direction, result):
    for tag in {current, target}:
        unpack(node, tag, f"/images/{tag}")
    node.write("/target.yaml", etcd_manifest(target))
    node.write("/trial.sh", TRIAL)
    with running(node, current):
        write_key(node, current)
        assert node.must(f"unshare --mount sh /trial.sh {direction}").splitlines()[-1] == result
