"""Data is replaced only on proof, and a restore accounts for every member. tests/node has the cases with real etcd."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.repair.diagnosis.findings import line_of
from kubectl_upgrade.repair.plans.plan_file import load_any, write_repair
from tests.repair.matrix import EMPTY
from tests.repair.model import BACKUP, Cluster
from tests.repair.world import WAIVERS, Site
from tests.support import golden

ALL = "cp1 cp2 cp3"
TYPO = 'invalid value "8Gi" for flag -quota-backend-bytes: parse error'
KILLED = "received signal; shutting down"
# the cluster, and what its blockers must name
UNPROVEN = {
    "partition during the back-off": (Cluster().change(ALL, isolated=True).change("cp2 cp3", crash=KILLED), "2380"),
    "one member is cut off": (Cluster().change("cp3", isolated=True, crash=KILLED), "2380"),
    "typo everywhere": (Cluster().change(ALL, crash=TYPO), "8Gi"),
    "typo on a single node": (Cluster(1).change("cp1", crash=TYPO), "8Gi"),
    "only a minority is damaged": (Cluster().change("cp1", damage="pages").change("cp2", crash=TYPO), "8Gi"),
    "the copy cannot be tested": (Cluster().change("cp2", damage="pages", edits={"damaged panic": "?"}), "cp2"),
    "a disk was rolled back": (Cluster().change("cp2", crash="panic: tocommit(9) is out of range"), "rename"),
    "only etcd can read it": (Cluster().change("cp2", crash=TYPO, edits={"revision 50000": "unreadable 9 9"}), "8Gi"),
    "a hash is missing": (Cluster().change(ALL, alarms={(2, "a1")}).change("cp2", edits={"hash {": "?"}), "CORRUPT"),
    "one restored member against two stopped ones": (
        Cluster().change("cp1", data=replace(EMPTY, objects={"first"}, revision=10**9)).change("cp2 cp3", stopped=True),
        "--restore",
    ),
}


@pytest.mark.parametrize("case", UNPROVEN)
async def test_no_data_is_replaced_without_proof(case):
    cluster, cause = UNPROVEN[case]
    plan = await Site(cluster).plan()
    assert plan.stages == ()
    golden.check(line_of(plan.blockers[-1]), cause)


@pytest.mark.parametrize("accused", ["0", "a1"])
async def test_the_hashes_decide_who_is_corrupt(accused):
    cluster = Cluster().change(ALL, alarms={(2, accused)})
    assert (await Site(cluster).plan()).etcd.rejoin == ()
    assert (await Site(cluster.change("cp1", hash=2)).plan()).etcd.rejoin == ("cp1",)


async def test_no_advice_revives_the_old_cluster_next_to_a_forced_one():
    cluster = Cluster().change("cp1", members=(("a0", "cp1", False),)).change("cp2", stopped=True)
    plan = await Site(cluster.change("cp3", up=False)).plan()
    golden.check([*map(line_of, plan.diagnosis)], "systemctl stop kubelet", "disabled")
    assert "systemctl enable" not in str(plan.diagnosis)


async def test_the_revision_of_a_damaged_database_is_no_second_cluster():
    cluster = Cluster().change("cp1", damage="pages", revision=10**12)
    assert (await Site(cluster).plan()).etcd.rejoin == ("cp1",)
    plan = await Site(cluster.change("cp2", damage="header")).plan()
    golden.check(line_of(plan.diagnosis[-1]), "cp3", BACKUP)


async def test_the_data_of_an_excluded_node_that_returns_is_not_called_redundant():
    site = Site(Cluster().change("cp3", up=False))
    await site.apply(await site.plan(restore=BACKUP, excluded={"cp3"}, waivers=WAIVERS))
    site.cluster.change("cp3", up=True)
    golden.check([*map(line_of, (await site.plan()).diagnosis)], "before-repair")


@pytest.mark.parametrize("source", ["snapshot", "earlier command"])
async def test_a_restore_accounts_for_a_member_that_only_one_source_knows(source):
    cluster = Cluster()
    two = cluster.nodes["cp1"].data.members[:2]
    site = Site(cluster.change("cp1 cp2", members=two).change("cp3", up=False))
    cluster.listed.remove("cp3")
    if source == "snapshot":
        site.leads = replace(site.leads, control_planes=site.leads.control_planes[:1])
    else:
        cluster.change(ALL, backup=replace(cluster.nodes["cp1"].backup, members=two))
    assert (await site.plan()).diagnosis == ()
    (blocker,) = (await site.plan(restore=BACKUP)).blockers
    golden.check(line_of(blocker), source, "--exclude cp3")
    plan = await site.plan(restore=BACKUP, excluded={"cp3"}, waivers=WAIVERS)
    site.leads = replace(site.leads, control_planes=())  # a colleague applies it
    await site.apply(plan)
    assert cluster.nodes["cp2"].data.objects == {"first"}


async def test_a_member_that_etcd_has_removed_needs_no_waiver():
    cluster = Cluster().change("cp3", up=False)
    cluster.change("cp1 cp2", members=cluster.nodes["cp1"].data.members[:2], edits={"tag ": "removed a2\ntag "})
    cluster.listed.remove("cp3")
    site = Site(cluster)
    site.leads = replace(site.leads, control_planes=site.leads.control_planes[:2])
    assert (await site.plan(restore=BACKUP)).restore


@pytest.mark.parametrize("names", ["cp2 cp3", "etcd2 etcd3", "192.0.2.12 192.0.2.13"])
async def test_nodes_are_deleted_although_their_members_have_other_names(names):
    renamed = {":2380 cp": ":2380 etcd", '"name": "cp': '"name": "etcd'}
    site = Site(Cluster().change("cp1", edits=renamed).change("cp2 cp3", up=False))
    plan = await site.plan(excluded=set(names.split()), waivers=WAIVERS)
    with golden.raises(PlanError, "192.0.2.11"):
        load_any(write_repair(plan).replace("address: 192.0.2.12", "address: 192.0.2.11").encode(), "p.yaml")
    await site.apply(plan)
    assert site.cluster.listed == {"cp1", "w1"}
