"""The diagnosis of real etcd members."""

import uuid
from contextlib import ExitStack
from dataclasses import replace

import pytest

from kubectl_upgrade import node as scripts
from kubectl_upgrade.repair.diagnosis.findings import line_of, timestamp
from tests.node import real_etcd
from tests.repair.model import BACKUP
from tests.repair.real_members import DATABASE, MEMBER, SNAPSHOT, SPARE_ADDRESS, real_members
from tests.repair.world import WAIVERS, Site
from tests.support.node.machine import KEEP

KEY = "/registry/configmaps/default/precious"
DAMAGE = {
    "start of the log": f"dd if=/dev/urandom of=$(ls {MEMBER}/wal/*.wal) count=8 conv=notrunc",
    "a record in the log": f"sed -i s/present/pre5ent/ {MEMBER}/wal/*.wal",
    # the length of the key in its protobuf
    "a record in the database": rf"sed -i 's,.\(/registry/configmaps/kube-system\),\x7f\1,' {DATABASE}",
}


@pytest.fixture
def members(overlays):
    with ExitStack() as stack:
        yield lambda count, version="3.6": stack.enter_context(
            real_members(overlays, uuid.uuid4().hex, count, real_etcd.built(version))
        )


def findings(plan):
    return "\n".join(map(line_of, plan.diagnosis))


@pytest.mark.parametrize(
    "version",
    [
        pytest.param("3.5", marks=pytest.mark.before_release),
        "3.6",
        pytest.param("3.7", marks=pytest.mark.before_release),
    ],
)
async def test_only_data_that_etcd_cannot_open_counts_as_damaged(members, version):
    site = members(1, version)
    node = site.machines["cp1"]
    site.etcdctl("cp1", f"put {KEY} last")
    site.stop("cp1")
    site.configure("cp1", "--quota-backend-bytes=8Gi")
    node.must(f"rm {MEMBER}/wal/*.tmp; truncate -s 1M {MEMBER}/wal/*.wal; cp -a {MEMBER} /intact")
    node.must(f"mv {MEMBER}/wal /linked && ln -s /linked {MEMBER}/wal")
    plan = await site.plan()
    assert (plan.stages, "intact" in findings(plan)) == ((), True), findings(plan)
    node.must(f"diff -r /intact {MEMBER} && ! ls -d /var/lib/upgrade-cp-*")
    for name, damage in DAMAGE.items():
        node.must(f"rm -r {MEMBER} && cp -a /intact {MEMBER} && {damage}")
        plan = await site.plan()
        assert plan.restore, (name, findings(plan))
    node.must("ln -sf /bin/false /var/lib/containers/storage/overlay/*/diff/usr/local/bin/etcd")
    assert (await site.plan()).stages == ()


async def test_members_that_etcd_has_not_stored_as_promoted_are_voters(members):
    site = members(3, "3.5.16")
    site.destroy("cp2 cp3")
    assert b'"isLearner":true' in site.machines["cp1"].file(DATABASE).read_bytes()
    assert (await site.plan()).restore
    site.cluster.change("cp2 cp3", up=False)
    site.leads = replace(site.leads, control_planes=site.leads.control_planes[:1])
    assert (await site.plan(excluded={"cp2", "cp3"}, waivers=WAIVERS)).restore
    site.stop("cp1")
    plan = await site.plan(excluded={"cp2", "cp3"}, waivers=WAIVERS)
    assert plan.restore, findings(plan)
    await site.apply(plan)
    assert len(site.etcdctl("cp1", "member list").splitlines()) == 1


@pytest.mark.parametrize("version", [pytest.param("3.5", marks=pytest.mark.before_release), "3.7"])
async def test_a_corrupt_leader_is_replaced_whomever_it_accuses(members, version):
    site = members(3, version)
    site.etcdctl("cp1", f"put {KEY} the-good-value")
    member = f"{site.header('cp1')['member_id']:x}"
    site.stop("cp1")
    site.machines["cp1"].must(f"sed -i s/the-good-value/the-EVIL-value/g {DATABASE}")
    site.etcdctl("cp2", "put /later write")
    plan = await site.plan()
    assert plan.etcd.rejoin == ("cp1",), findings(plan)
    site.configure("cp1", f"--{'experimental-' * (version == '3.5')}corrupt-check-time=2s")
    site.start("cp1")
    site.etcdctl("cp1", f"--endpoints {site.url('cp2', 2379)},{site.url('cp3', 2379)} move-leader {member}")
    site.await_alarm("cp1")
    plan = await site.plan()
    assert (plan.etcd.rejoin, plan.etcd.remove_members) == (("cp1",), (member,))
    await site.apply(plan)
    assert {site.etcdctl(name, f"get {KEY} --print-value-only") for name in site.machines} == {"the-good-value"}


async def test_a_member_with_a_new_address_stays(members):
    site = members(3)
    site.stop("cp3")
    site.leads = Site(site.cluster.change("cp3", address=SPARE_ADDRESS)).leads
    site.configure("cp3")
    site.start("cp3")
    site.etcdctl("cp3", "endpoint health")
    plan = await site.plan()
    assert (plan.stages, plan.blockers) == ((), [])
    site.etcdctl("cp3", findings(plan).split("`")[1].removeprefix("etcdctl "))
    assert (await site.plan()).diagnosis == ()


async def test_a_member_that_was_restored_with_the_default_peer_url_stays(members):
    site = members(1)
    site.save("cp1")
    site.stop("cp1")
    site.machines["cp1"].must(f"rm -r /var/lib/etcd && etcdutl snapshot restore {SNAPSHOT} --data-dir /var/lib/etcd")
    site.start("cp1")
    assert "localhost" in site.etcdctl("cp1", "member list")
    assert (await site.plan()).stages == ()
    site.stop("cp1")
    site.cluster.change("cp1", expired=True)
    plan = await site.plan()
    assert (plan.renewal.together, plan.etcd) == (("cp1",), None)


def test_a_peer_whose_certificate_is_not_trusted_is_still_listening(members):
    site = members(3)
    site.stop("cp3")
    pki = "/etc/kubernetes/pki/etcd"
    site.machines["cp1"].must(
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=another-ca "
        f"-keyout /another.key -out {pki}/ca.crt"
    )
    site.machines["cp1"].write("/fact", scripts.fact("repair-peers"))
    lines = site.machines["cp1"].must("sh /fact 192.0.2.12 192.0.2.13").splitlines()
    assert sorted(lines) == ["listening 192.0.2.12", "refused 192.0.2.13"]


async def test_a_stopped_empty_member_does_not_hide_the_others(members):
    site = members(3)
    node = site.machines["cp3"]
    site.save("cp3")
    site.stop("cp3")
    node.must(f"rm -r {MEMBER}")
    site.start("cp3")
    site.etcdctl("cp3", "put /registry/namespaces/default from-its-api-server")
    site.stop("cp3")
    site.cluster.change("cp3", stopped=True)
    site.leads = replace(site.leads, control_planes=(), hosts=("192.0.2.13",))
    assert [*(await site.plan(restore=BACKUP)).nodes] == ["cp1", "cp2", "cp3"]
    site.leads = replace(site.leads, server="192.0.2.11")
    assert (await site.plan()).etcd.rejoin == ("cp3",)
    # the node also refuses a plan that has only cp3
    node.must(f"cp {SNAPSHOT} {KEEP}/snapshot.db")
    assert node.act("stop-control-plane", "always").code == 0
    refused = node.act("restore-etcd", "older", "9")
    assert (refused.code, site.url("cp1", 2380) in refused.text) == (1, True)


async def test_the_age_of_a_survivor_comes_from_its_data(members):
    site = members(3)
    # the end of a Lease: its holder, its duration, and its renewTime of 1700000000 seconds
    site.machines["cp3"].file("/lease").write_bytes(
        b"k8s\0" + b"x" * 5000 + bytes.fromhex("0a03637033 1028 22080880e2cfaa061000 1a002200")
    )
    site.etcdctl("cp3", "put /registry/leases/kube-node-lease/cp3 </lease")
    site.etcdctl("cp3", f"put {KEY} old")
    site.stop("cp3")
    site.etcdctl("cp1", f"put {KEY} new")
    site.save("cp1")
    site.destroy("cp1 cp2")
    site.machines["cp3"].must(f"touch {DATABASE} {MEMBER}/wal/*")  # as each start of etcd does
    plan = await site.plan()
    assert [(copy.node, copy.written) for copy in plan.restore.copies] == [("cp3", timestamp(1_700_000_000))]
    assert [BACKUP in entry.message for entry in plan.diagnosis if entry.check == "restore-source"] == [True]
