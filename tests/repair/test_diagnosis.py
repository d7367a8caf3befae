"""What `plan --repair` finds, and which repair it chooses."""

from dataclasses import replace

import pytest

from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.repair.diagnosis.findings import line_of
from kubectl_upgrade.repair.plans.summary import repairs
from kubectl_upgrade.simulation.identity import certificate
from tests.repair.matrix import EMPTY, SCENARIOS
from tests.repair.model import BACKUP, NOW, YEAR, Cluster
from tests.repair.world import VIRTUAL_IP, WAIVERS, Site
from tests.support import golden

ALL = "cp1 cp2 cp3"
EXCLUDED = {"excluded": {"cp3"}, "waivers": WAIVERS}


def edited(old, new, **fields):
    return Cluster().change("cp2", edits={old: new}, **fields)


def down(link, *lines):
    return Cluster().change("cp2", health=(f"down {link}", *lines))


BLOCKED = {
    "wrong clock": (edited("now 17", "now 18"), {}, "node-clock"),
    "full disk": (edited("data 8000000", "data 0", damage="pages"), {}, "free-space"),
    "no space for new data": (edited("data 8000000", "data 200000", damage="pages"), {}, "free-space"),
    "stopped runtime": (down("runtime stopped", "runtime crio"), {}, "container-runtime"),
    "dead load balancer": (down("endpoint unhealthy https://lb: refused"), {}, "load-balancer"),
    "broken API server": (down("kube-apiserver exited"), {}, "static-pods"),
    "separate log": (edited("peer-url", "unsupported --wal-dir\npeer-url", damage="pages"), {}, "static-pods"),
    "expired CA": (edited(certificate(0, NOW + 9 * YEAR), certificate(0, NOW - 1)), {}, "certificate-authority"),
    "external CA": (edited("ca yes", "ca no", expired=True), {}, "certificate-authority"),
    "shared CA": (edited("key 5a", "key 6b"), {}, "cluster-identity"),
    "stopped kubelets": (Cluster().change("cp1 cp2", stopped=True), {}, "kubelet-stopped"),
    "partition": (Cluster().change(ALL, isolated=True), {}, "etcd-member"),
    "one isolated member": (Cluster().change("cp3", isolated=True), {}, "etcd-member"),
    "unreachable": (Cluster().change("cp3", up=False), {}, "control-plane-gone"),
    "no waiver": (Cluster().change("cp3", up=False), {"excluded": {"cp3"}}, "control-plane-gone"),
    "only ssh is down": (Cluster().change("cp3", ssh=False), EXCLUDED, "control-plane-gone"),
    "excluded but alive": (Cluster(), EXCLUDED, "control-plane-gone"),
    "alive, but not identified": (
        Cluster().change("cp3", stopped=True, edits={"kubelet M": "-"}),
        EXCLUDED,
        "control-plane-gone",
    ),
    "a quorum that only ssh cannot reach": (
        Cluster().change("cp1", damage="header").change("cp2 cp3", ssh=False),
        {"restore": BACKUP, "excluded": {"cp2", "cp3"}, "waivers": WAIVERS},
        "control-plane-gone",
    ),
    "too old to join": (edited("tag 3.6", "tag 3.5", damage="pages"), {}, "static-pods"),
    "no data": (Cluster().change(ALL, damage="header"), {}, "etcd-quorum"),
    "only an empty cluster": (Cluster(1).change("cp1", data=EMPTY), {}, "etcd-quorum"),
    "two clusters": (Cluster().change("cp1", data=replace(EMPTY, objects={"first"})), {}, "etcd-quorum"),
    "no majority": (
        Cluster().change(ALL, alarms={(2, "0")}).change("cp1", hash=2).change("cp2", hash=3),
        {},
        "etcd-quorum",
    ),
    "no such backup": (Cluster().change(ALL, backup=None), {"restore": BACKUP}, "restore-source"),
    "newer backup": (edited("api:v1.36", "api:v1.37"), {"restore": BACKUP}, "restore-source"),
    "stopped etcd service": (
        Cluster().change(
            ALL, edits={"peer-url": "-"}, health=("down kube-apiserver exited", "down etcd-service stopped")
        ),
        {},
        "etcd-member",
    ),
    "external etcd": (Cluster().change(ALL, edits={"peer-url": "-"}), {"restore": BACKUP}, "restore-source"),
}


@pytest.mark.parametrize("case", BLOCKED)
async def test_what_cannot_be_repaired_blocks(case):
    cluster, choices, check = BLOCKED[case]
    plan = await Site(cluster).plan(**choices)
    assert ({entry.check for entry in plan.blockers}, plan.stages) == ({check}, ())
    golden.check(line_of(plan.blockers[0]))


@pytest.mark.parametrize("scenario", SCENARIOS)
async def test_the_repair_that_loses_least(scenario):
    build, choices = SCENARIOS[scenario]
    plan = await Site(build()).plan(**choices)
    assert bool(plan.restore) == (scenario in {"quorum", "two-gone", "expired-quorum", "backup", "single"})
    golden.check("\n".join([*map(line_of, plan.diagnosis), *repairs(plan)]))


@pytest.mark.parametrize("edits", [{}, {"peer-url": "external"}])
async def test_a_healthy_cluster_has_no_steps(edits):
    plan = await Site(Cluster().change(ALL, edits=edits)).plan()
    assert (plan.diagnosis, plan.stages) == ((), ())


@pytest.mark.parametrize("lead", [{"hosts": ("192.0.2.13",)}, {"hosts": (VIRTUAL_IP,)}, {"server": VIRTUAL_IP}])
async def test_one_host_leads_to_all_control_planes_and_a_virtual_ip_is_not_pinned(lead):
    site = Site(Cluster().change(ALL, expired=True))
    expected = site.leads.control_planes
    site.leads = replace(site.leads, control_planes=(), workers=(), **lead)
    assert tuple(node.machine for node in (await site.plan()).control_planes) == expected


async def test_the_nodes_of_another_cluster_are_not_used():
    with golden.raises(AccessError, "192.0.2.11"):
        await Site(Cluster(1).change("cp1", ca="sha256:other")).plan()


@pytest.mark.parametrize(
    "claim",
    [
        {"kubelet activating": "kubelet activating\nmanifests sha256:0"},
        {certificate(0, 1, "system:node:w1"): certificate(0, 1, "system:node:w2")},
    ],
)
async def test_a_worker_cannot_pose_as_another_node(claim):
    plan = await Site(Cluster().change("w1", expired=True, edits=claim)).plan()
    assert [*plan.nodes] == ALL.split()
    assert [entry.check for entry in plan.diagnosis] == ["unreachable-node", "node-not-ready"]


async def test_a_host_without_data_does_not_end_the_search():
    site = Site(Cluster().change("cp1", data=EMPTY))
    site.leads = replace(site.leads, control_planes=(), hosts=("192.0.2.11",), server=VIRTUAL_IP)
    assert (await site.plan()).etcd.rejoin == ("cp1",)


async def test_a_half_upgraded_etcd_is_restored_on_an_old_member():
    plan = await Site(edited("tag 3.6", "tag 3.7")).plan(restore=BACKUP)
    assert [copy.node for copy in plan.restore.copies] == ["cp1", "cp3"]


async def test_a_member_that_would_found_a_cluster_stays_stopped():
    plan = await Site(edited("bytes", "no-log yes\nbytes", expired=True)).plan()
    assert plan.renewal.keep_stopped == ("cp2",)
    plan = await Site(edited("data 8000000", "data 0", data=None)).plan()
    assert ["systemctl stop" in entry.fix for entry in plan.blockers if "kubelet" in entry.fix] == [True]


async def test_a_member_that_stopped_long_ago_is_no_fallback():
    plan = await Site(Cluster().change("cp1 cp2", damage="pages").change("cp3", revision=9000)).plan()
    assert [copy.node for copy in plan.restore.copies] == ["cp1", "cp2"]


async def test_certificates_are_renewed_despite_a_dead_node():
    plan = await Site(Cluster().change(ALL, expired=True).change("cp3", up=False)).plan()
    assert (plan.renewal.together, plan.etcd) == (("cp1", "cp2"), None)


async def test_the_leader_is_defragmented_last():
    plan = await Site(SCENARIOS["full"][0]()).plan()
    assert next(stage.targets for stage in plan.stages if stage.stage == "defragment") == ("cp2", "cp3", "cp1")
