"""Downgrades of a real etcd to its previous minor. The etcdctl of 3.5 has no command for that."""

from contextlib import ExitStack

import pytest

from tests.node import real_etcd
from tests.node.manifests import manifest
from tests.node.real_etcd import await_health, built, etcdctl, flags, member
from tests.support.node.machine import KEEP

MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"
HOPS = pytest.mark.parametrize(("newer", "older"), [("3.6", "3.5"), ("3.7", "3.6")])
# What the trial of a rollback does with etcd. The images are directories with its binaries.
TRIAL = f"""set -u; UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include trial-errors trial-webhooks
trial_dir=/trial backup=yes new_snapshot=yes version=v1.33.4 emulated=
not_tried() {{ fail "$1" nothing; }}
mount_image() {{ mount --bind "/images/${{1##*:}}" "$2"; }}
if [ $# = 0 ]; then
    mkdir $trial_dir && mount -t tmpfs tmpfs $trial_dir && mkdir $trial_dir/data
    add_pod etcd /earlier.yaml; add_pod etcd-today {MANIFEST}
    for name in etcd etcd-today; do build_pod_root $name "$(cat $trial_dir/$name/image-name)" || exit 1; done
    copy_data
    exec unshare --net --pid --fork --kill-child sh $0 start
fi
ip link set lo up; mount -t proc proc $trial_dir/etcd/root/proc
downgrade_copy; start_component etcd; await_component etcd etcd_serves; require_etcd_write; remove_webhooks
trial_etcdctl get key --print-value-only
"""
VOLUMES = """\
    volumeMounts: [{name: etcd-data, mountPath: /var/lib/etcd1}, {name: certs, mountPath: /etc/kubernetes}]
  volumes: [{name: etcd-data, hostPath: {path: /var/lib/etcd1}}, {name: certs, hostPath: {path: /etc/kubernetes}}]
"""


def etcd_manifest(line):
    return manifest("etcd", *flags(), image=f"registry.k8s.io/etcd:{line}.9-0") + VOLUMES


def running(machine, line):
    real_etcd.install(machine, line)
    machine.write(MANIFEST, etcd_manifest(line))
    return member(machine, f"etcd {' '.join(flags())}")


@pytest.fixture
def node(bare):
    bare.must(f"rm -rf /etc/kubernetes; {real_etcd.CERTIFICATES}")
    return bare


@HOPS
def test_the_trial_starts_the_older_minor_on_a_copy(node, newer, older):
    for line in (newer, older):
        node.must(
            f"mkdir -p /images/{line}.9-0/usr/local/bin && cp -L {built(line)}/etcd* /images/{line}.9-0/usr/local/bin"
        )
    node.write("/earlier.yaml", etcd_manifest(older))
    node.write("/trial.sh", TRIAL)
    with running(node, newer):
        await_health(node)
        node.must(f"{etcdctl()} put key value")
        assert node.must("unshare --mount sh /trial.sh").endswith("value\n")


@HOPS
def test_a_member_is_downgraded_and_both_actions_work_on_the_older_one(node, newer, older):
    built(older)
    with running(node, newer):
        await_health(node)
        node.must(f"{etcdctl()} put key value")
        node.must(
            f"""until {etcdctl()} endpoint status -w json | grep -q 'storageVersion":"{newer}'; do sleep 1; done"""
        )
        done = node.act("allow-etcd-downgrade", older)
        assert (done.code, f"storage version is {older} now" in done.text) == (0, True), done.text
        node.must("pkill -x etcd; while pgrep -x etcd; do sleep 0.2; done")
    with running(node, older):
        await_health(node)
        again = [node.act("allow-etcd-downgrade", older), *(node.act("cancel-etcd-downgrade") for _ in range(2))]
        assert [done.code for done in again] == [0, 0, 0], "".join(done.text for done in again)
        assert node.must(f"{etcdctl()} get key --print-value-only") == "value\n"
        assert node.fact("etcd").version.startswith(older)
        assert node.act("backup-etcd", "v1.33.4").code == 0


def test_three_members_go_from_3_6_to_3_5_one_at_a_time(node):
    real_etcd.install(node, "3.6")
    node.must(f"mkdir /older && cp -L {built('3.5')}/etcd /older/")
    node.write(MANIFEST, etcd_manifest("3.6"))
    with ExitStack() as members:
        for number in (1, 2, 3):
            members.enter_context(member(node, f"etcd {' '.join(flags(number, 3))}"))
        for number in (1, 2, 3):
            await_health(node, number)
        stored = f"{etcdctl()} endpoint status --cluster -w json | grep -o 'storageVersion.:.3.6' | wc -l"
        node.must(f"until [ $({stored}) = 3 ]; do sleep 1; done")
        done = node.act("allow-etcd-downgrade", "3.5")
        assert (done.code, "storage version is 3.5 now" in done.text) == (0, True), done.text
        for number in (3, 2, 1):
            old = f"'^etcd --name=m{number}'"
            node.must(f"pkill -f {old}; while pgrep -f {old}; do sleep 0.2; done")
            members.enter_context(member(node, f"/older/etcd {' '.join(flags(number, 3))}"))
            await_health(node, number)
            node.must(f"{etcdctl(number)} put key{number} value")
            found = node.fact("etcd")
            assert (found.errors, found.alarms, len(found.members)) == ((), (), 3)
        assert found.version.startswith("3.5")
        assert node.must(f"{etcdctl()} get key --prefix --print-value-only") == "value\n" * 3
