"""Sample clusters, and clusters built from a plan."""

from dataclasses import fields, replace
from datetime import UTC, datetime
from time import process_time

import pytest

from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.model.errors import UsageError
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.drift.detect import drift_of
from kubectl_upgrade.planfile.plan import Plan, PreflightEntry, Waiver
from kubectl_upgrade.planner.make_plan import make_plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.faults import UnplannedError
from kubectl_upgrade.simulation.sample import from_plan, sample, without_unmatchable_hashes
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.external_etcd import with_external_etcd
from tests.support.operator import Operator

# workers have no API server and no etcd
CONTROL_PLANE_ONLY = {"manifests", "etcd", "apiserver"}


async def _gathered(model: ModelCluster) -> Facts:
    return await gather(simulated_world(model))


async def _plan(model: ModelCluster) -> Plan:
    return make_plan(await _gathered(model), Version.parse("v1.35.4"), (), Options())


async def test_every_fact_is_parsed() -> None:
    facts = await _gathered(sample())
    assert [node.name for node in facts.control_planes] == ["cp1", "cp2", "cp3"]
    assert all(node.ready and not node.cordoned for node in facts.nodes)
    assert facts.kubeadm_config.kubernetes_version == Version.parse("v1.34.4")
    assert facts.kube_proxy == Version.parse("v1.34.4")
    assert len(facts.static_pods) == 12
    assert len(facts.hosts) == 6
    for node in facts.nodes:
        host = facts.hosts[node.name]
        assert isinstance(host, HostFacts)
        names = {field.name for field in fields(HostFacts)} - (set() if node.control_plane else CONTROL_PLANE_ONLY)
        values = {name: getattr(host, name) for name in names}
        unknown = {name: value for name, value in values.items() if isinstance(value, Unknown)}
        assert {value.reason for value in unknown.values()} <= {"not asked"}, unknown


async def test_a_cluster_built_from_a_plan_differs_only_in_its_ca() -> None:
    plan = await _plan(sample(seed=3))
    model = from_plan(plan, seed=4)
    facts = await _gathered(model)
    assert [drift.field for drift in drift_of(plan, facts).refused] == ["cluster.caHash"]
    adapted = without_unmatchable_hashes(plan, model)
    assert drift_of(adapted, facts).refused == ()
    assert make_plan(facts, plan.cluster.to, (), Options()) == adapted


async def test_a_cluster_built_from_a_plan_has_its_problems_too() -> None:
    plan = await _plan(sample())
    first, second, third = plan.control_planes
    newer = replace(second.versions, apiserver=Version.parse("v1.35.4"), etcd="3.6.6")
    entries = (
        replace(first, cordoned=True, held=("kubelet",)),
        replace(second, versions=newer),
        replace(third, ready=False),
    )
    waiver = Waiver(check="cgroup-v1", kubeadm_errors=("SystemVerification",), reason="soon", until="2099-01-01")
    found = PreflightEntry(check="cgroup-v1", result="waived", node="cp3", message="runs on cgroup v1")
    facts = await _gathered(from_plan(replace(plan, control_planes=entries, waivers=(waiver,), preflight=(found,))))
    nodes = {node.name: node for node in facts.nodes}
    assert (nodes["cp1"].cordoned, nodes["cp2"].cordoned, nodes["cp3"].ready) == (True, False, False)
    hosts = {name: host for name, host in facts.hosts.items() if isinstance(host, HostFacts)}
    packages, etcd, host = hosts["cp1"].packages, hosts["cp2"].etcd, hosts["cp3"].host
    assert not isinstance(packages, Unknown)
    assert packages.held == ("kubelet",)
    assert not isinstance(etcd, Unknown)
    assert etcd.version == "3.6.6"
    assert not isinstance(host, Unknown)
    assert host.cgroup == "v1"
    assert not facts.fail_cgroup_v1


async def test_external_etcd_is_not_on_the_nodes() -> None:
    facts = await _gathered(from_plan(with_external_etcd(await _plan(sample()))))
    assert facts.kubeadm_config.etcd == "external"
    assert {pod.component for pod in facts.static_pods if pod.component == "etcd"} == set()


async def test_the_wall_clock_starts_at_the_given_time() -> None:
    model = sample()
    model.epoch = datetime(2026, 11, 23, tzinfo=UTC)
    clock = simulated_world(model).clock
    await clock.sleep(3661)
    assert clock.now().isoformat() == "2026-11-23T01:01:01+00:00"


def test_identities_depend_on_the_seed() -> None:
    first, again, other = (loop.run(_gathered(sample(seed=seed))) for seed in (1, 1, 2))
    assert first == again
    assert first.uid != other.uid
    assert first.ca_hash != other.ca_hash


def test_an_unknown_minor_is_refused() -> None:
    with pytest.raises(UnplannedError, match=r"not v1\.99"):
        sample(version="v1.99.0")


@pytest.mark.slow
@pytest.mark.parametrize(("start", "target"), [("v1.28.15", "v1.29.15"), ("v1.29.4", "v1.33.4")])
async def test_a_plan_for_old_minors_can_be_rehearsed(start: str, target: str) -> None:
    plan = await Operator(sample(1, 1, start)).plan(target)
    rehearsal = Operator(from_plan(plan))
    await rehearsal.apply(without_unmatchable_hashes(plan, rehearsal.model))
    assert {str(node.kubelet.version) for node in rehearsal.model.nodes.values()} == {target}


async def test_a_plan_for_a_minor_that_is_not_simulated_gets_a_clear_error() -> None:
    plan = await _plan(sample())
    with golden.raises(UsageError, "v1.28", "v1.99"):
        from_plan(replace(plan, cluster=replace(plan.cluster, to=Version.parse("v1.99.0"))))


@pytest.mark.slow
async def test_five_thousand_workers_take_little_time() -> None:
    begun = process_time()
    model = sample(3, 5_000, pods_per_worker=8)

    api = simulated_world(model).cluster
    nodes = await api.list("/api/v1/nodes")
    pods = await api.list("/api/v1/pods")
    by_node = [await api.list("/api/v1/pods", fields=f"spec.nodeName=w{index}") for index in range(1, 1_001)]
    nodes, pods, by_node = len(nodes), len(pods), sum(map(len, by_node))
    assert (nodes, by_node > 9_000) == (5_003, True)
    assert pods > 50_000
    # CPU seconds; reading every pod for every node would take minutes
    assert process_time() - begun < 20


@pytest.mark.slow
@pytest.mark.parametrize("tag", ["3.6.6-0", "v3.6.6", "3.6.6", "v3.6.6-arm64"])
async def test_a_plan_with_a_pinned_etcd_can_be_rehearsed(tag: str) -> None:
    model = sample(1, 0, "v1.35.4")
    model.configuration.etcd_tag, model.configuration.etcd_repository = tag, "quay.io/coreos"
    model.publish_configuration()
    plan = await Operator(model).plan("v1.36.8")
    rehearsal = Operator(from_plan(plan))
    await rehearsal.apply(without_unmatchable_hashes(plan, rehearsal.model))
    node = rehearsal.model.nodes["cp1"]
    assert (str(node.kubelet.version), node.static_pods["etcd"].image.rpartition(":")[2]) == ("v1.36.8", tag)
