"""The scripts that replace etcd's data, with real etcd binaries. tests/e2e/test_repair.py adds real kubelets."""

import json

import pytest

from kubectl_upgrade import node as scripts
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.repair.discovery.etcd_state import etcd
from kubectl_upgrade.world import FactOutput
from tests.node import real_etcd
from tests.node.manifests import manifest
from tests.node.real_etcd import ADDRESS, await_health, etcdctl, flags, member
from tests.support.node.machine import KEEP

DATA = "/var/lib/etcd1"
HOLD = "/etc/systemd/system/kubelet.service.d/99-upgrade-cp-repair.conf"
KEY = "/registry/configmaps/kube-system/kubeadm-config"
VOLUMES = f"""\
    volumeMounts: [{{name: etcd-data, mountPath: {DATA}}}]
  volumes: [{{name: etcd-data, hostPath: {{path: {DATA}}}}}]
"""
# the kubelet, as far as it starts etcd's static pod
SYSTEMCTL = f"""#!/bin/sh
case "$*" in
    *--property=MainPID\\ --value) echo 0 ;;
    "start kubelet") [ ! -e {HOLD} ] || exit 0; setsid etcd {" ".join(flags())} >>/etcd.log 2>&1 </dev/null & ;;
esac
"""


@pytest.fixture
def node(bare, request):
    bare.must(f"rm -rf /etc/kubernetes /var/backups; {real_etcd.CERTIFICATES}")
    real_etcd.install(bare, getattr(request, "param", "3.6"))
    bare.write("/etc/kubernetes/manifests/etcd.yaml", manifest("etcd", *flags()) + VOLUMES)
    bare.program("systemctl", SYSTEMCTL)
    bare.must(f"mkdir -p {KEEP} && ln -s /usr/local/bin {KEEP}/etcd-tools && systemctl start kubelet")
    await_health(bare)
    bare.must(f"{etcdctl()} put {KEY} last")
    return bare


def act(node, *words):
    done = node.act(*words)
    assert done.code == 0, done.text
    return [int(text) for text in Tag.REVISION.texts(done.text.splitlines())]


def observed(node):
    node.write("/fact", scripts.fact("repair-etcd"))
    return etcd(FactOutput(0, node.must("sh /fact")))


def value(node):
    return node.must(f"{etcdctl()} get {KEY} --print-value-only").strip()


@pytest.mark.parametrize(
    "node",
    [
        pytest.param("3.5", marks=pytest.mark.before_release),
        "3.6",
        pytest.param("3.7", marks=pytest.mark.before_release),
    ],
    indirect=True,
)
def test_a_stopped_member_is_read_and_restored_twice(node):
    # enough keys for a tree with branch pages
    node.must(f"{{ echo; seq -f 'put key%g {'x' * 3000}' 120; echo; echo; }} | {etcdctl()} txn")
    for restores in (1, 2):
        before = observed(node)
        highest, _ = act(node, "stop-control-plane", "always")
        stopped = observed(node)
        assert (before.quorum, stopped.running) == (True, False)
        assert (stopped.data.revision, stopped.data.members) == (before.data.revision, before.data.members)
        if restores == 1:
            assert act(node, "copy-etcd-data", "member") == [highest]
        act(node, "restore-etcd", "older", str(highest))
        after = observed(node)
        assert (after.data.revision >= highest + 10**9, after.cluster_id != before.cluster_id) == (True, True)
        assert (value(node), len(node.must(f"ls {DATA}/member.before-*/snap/db").split())) == ("last", restores)
        node.must(f"! {etcdctl()} get {KEY} --rev {highest} && rm {KEEP}/data-staged")


def test_a_member_that_works_or_has_new_writes_is_not_replaced(node):
    act(node, "copy-etcd-data", "member")
    assert node.act("stop-control-plane", "if-broken").code == 1
    assert node.act("restore-etcd", "current", "9").code == 1
    assert node.act("remove-etcd-members", observed(node).data.members[0].id).code == 1
    node.must(f"{etcdctl()} put {KEY} later")
    act(node, "stop-control-plane", "always")
    assert node.act("restore-etcd", "current", "9").code == 1
    assert node.must(f"ls {DATA}").split() == ["member"]


def test_damaged_data(node):
    node.must(f"{etcdctl()} snapshot save /own.db; printf x | dd of=/own.db bs=1 seek=12000 conv=notrunc")
    node.write("/fact", scripts.fact("repair-snapshot"))
    assert act(node, "copy-etcd-data", "file=/own.db", node.must("sh /fact file=/own.db").split()[-1]) == []
    assert node.run("chmod 666 /own.db; sh /fact file=/own.db").code == 1
    revision = act(node, "stop-control-plane", "always")[:1]
    node.must(f"rm {DATA}/member/wal/*")
    assert not observed(node).can_start
    assert act(node, "copy-etcd-data", "member") == revision
    node.must(f"truncate -s 9000 {DATA}/member/snap/db")
    assert (observed(node).data, act(node, "copy-etcd-data", "member")) == (None, [])


@pytest.mark.parametrize("node", ["3.5", pytest.param("3.6", marks=pytest.mark.before_release)], indirect=True)
def test_an_empty_member_joins_after_an_interruption_between_the_renames(node):
    node.must(f"{etcdctl()} del {KEY}")
    assert observed(node).empty
    act(node, "stop-control-plane", "if-broken")
    with member(node, f"etcd {' '.join(flags(2))} --initial-cluster=m2={real_etcd.peer_url(2)}"):
        await_health(node, 2)
        node.must(f"{etcdctl(2)} put {KEY} healthy")
        node.program("mv", '#!/bin/sh\ncase "$*" in *-new/member*) rm "$0"; exit 1 ;; esac\nexec /bin/mv "$@"\n')
        assert node.act("join-etcd", ADDRESS, "22379").code == 1
        assert (node.file(HOLD).exists(), node.file(f"{DATA}/member").exists()) == (True, False)
        act(node, "join-etcd", ADDRESS, "22379")
        members = json.loads(node.must(f"{etcdctl()} member list -w json"))["members"]
        assert (value(node), [one.get("isLearner") for one in members]) == ("healthy", [None, None])
