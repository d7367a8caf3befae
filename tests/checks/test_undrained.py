"""The checks of pods that keep running while their kubelet is replaced, and the suggestion of `--no-drain`."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import run_checks
from kubectl_upgrade.engine.preflight.examine import examine
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import RequestedVersion, Version
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.planner.options import LabelPool, Maintenance, Options, PoolLimits, Selection
from kubectl_upgrade.planner.pools.undrained import no_drain_offer
from kubectl_upgrade.rules import hazards_between
from kubectl_upgrade.simulation.resources.api_paths import PODS, VOLUMES
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.cli.program import run_program
from tests.support import golden
from tests.support.checks import findings_of, with_system
from tests.support.label_pools import labelled
from tests.support.no_drain import NO_DRAIN, UNTIL, waiving
from tests.support.renewal import with_kubelet_setting
from tests.support.sample_facts import sample_facts
from tests.support.simulated_program import connected_to
from tests.support.workloads import add_pod, add_stateful_set, local_volume, pinned

FROM, PATCH, NEXT, TWO_HOPS = "v1.35.3", "v1.35.4", "v1.36.3", "v1.37.3"
PROBE = {"httpGet": {"port": 80}}
SIDECAR = {"name": "proxy", "restartPolicy": "Always", "startupProbe": PROBE}
LABEL = {"seLinuxOptions": {"level": "s0:c1,c2"}}


async def checked(model, to, options=NO_DRAIN):
    return await check_upgrade(simulated_world(model), RequestedVersion.parse(to), options)


def findings(check_results, check):
    return [
        f"{entry.result} {entry.finding.node}: {entry.finding.message}"
        for entry in check_results
        if entry.check == check and entry.finding
    ]


async def results(model, check, to=NEXT, options=NO_DRAIN):
    return [line.partition(":")[0] for line in findings((await checked(model, to, options)).check_results, check)]


def csi_volume(model, name):
    """Add a bound CSI volume. Returns the fields of a pod's spec that mount it."""
    claim = {"kind": "PersistentVolumeClaim", "namespace": "shop", "name": name}
    spec = {"csi": {"driver": "hostpath.csi.k8s.io", "volumeHandle": name}, "claimRef": claim}
    model.store.add(VOLUMES, {"metadata": {"name": name}, "spec": spec, "status": {"phase": "Bound"}})
    return {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]}


def affinity(operator, *values):
    term = {"matchExpressions": [{"key": "tier", "operator": operator, "values": list(values)}]}
    return {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}


async def test_a_healthy_cluster_passes():
    check_results = (await checked(sample(3, 2, FROM), TWO_HOPS)).check_results
    ours = {"undrained-hops", "undrained-pods", "pod-readmission"}
    assert [entry.result for entry in check_results if entry.check in ours] == ["pass"] * 3


async def test_pods_that_no_longer_match_their_node():
    model = labelled("db", version=FROM)
    add_pod(model, "selected", "w1", nodeSelector={"tier": "db"}, affinity=affinity("NotIn", "web"))
    add_pod(model, "by-selector", "w1", nodeSelector={"disk": "ssd"})
    add_pod(model, "by-affinity", "w1", affinity=affinity("In", "web"))
    add_pod(model, "leaving", "w1", nodeSelector={"disk": "ssd"})["metadata"]["deletionTimestamp"] = (
        "2026-01-01T00:00:00Z"
    )
    add_pod(model, "static", "w1", nodeSelector={"disk": "ssd"})["metadata"]["annotations"] = {
        "kubernetes.io/config.mirror": "1"
    }
    (finding,) = findings((await checked(model, NEXT)).check_results, "pod-readmission")
    golden.check(finding, "blocker w1")
    assert finding.endswith(": shop/by-affinity, shop/by-selector")
    assert await results(model, "pod-readmission", options=waiving("pod-readmission")) == ["waived w1"]
    assert await results(model, "pod-readmission", options=Options()) == []
    assert (
        await results(model, "pod-readmission", options=replace(NO_DRAIN, selection=Selection(exclude=("w1",)))) == []
    )
    assert await results(model, "pod-readmission", PATCH, Options()) == ["info w1"]
    assert await results(model, "pod-readmission", PATCH, NO_DRAIN) == ["blocker w1"]


async def test_only_a_no_execute_taint_fails_pods():
    model = sample(1, 2, FROM)
    for name, effect in (("w1", "NoExecute"), ("w2", "NoSchedule")):
        add_pod(model, f"on-{name}", name)
        model.node_object(model.nodes[name])["spec"]["taints"] = [{"key": "gpu", "value": "a", "effect": effect}]
    add_pod(model, "tolerant", "w1", tolerations=[{"key": "gpu", "operator": "Exists"}])
    _of_daemon_sets, finding = findings((await checked(model, NEXT)).check_results, "pod-readmission")
    assert finding.startswith("blocker w1")
    assert "shop/on-w1" in finding
    assert "tolerant" not in finding


@pytest.mark.parametrize(
    ("resource", "state", "expected"),
    [
        ("example.org/fpga", "terminated", ["blocker w1"]),
        ("example.org/fpga", "running", []),
        ("hugepages-2Mi", "terminated", []),
    ],
)
async def test_a_device_of_a_container_that_is_not_running(resource, state, expected):
    model = sample(1, 1, FROM)
    pod = add_pod(model, "trainer", "w1", initContainers=[{"name": "init", "resources": {"limits": {resource: "1"}}}])
    pod["status"] = pod["status"] | {"initContainerStatuses": [{"name": "init", "state": {state: {}}}]}
    assert await results(model, "pod-readmission") == expected


async def test_only_the_undrained_pool_is_checked():
    model = labelled("db", "web", version=FROM)
    for node in ("w1", "w2"):
        add_pod(model, f"on-{node}", node, nodeSelector={"disk": "ssd"})
    pool = LabelPool(name="db", selector="tier=db", limits=PoolLimits(drain=False))
    options = replace(NO_DRAIN, drain=True, label_pools=(pool,))
    check_results = (await checked(model, NEXT, options)).check_results
    (readmission,), (unmanaged,) = (findings(check_results, name) for name in ("pod-readmission", "unmanaged-pods"))
    assert ("on-w1" in readmission, "on-w2" in readmission) == (True, False)
    assert ("on-w1" in unmanaged, "on-w2" in unmanaged) == (False, True)


async def test_apply_finds_a_pod_that_is_newer_than_the_plan():
    model = sample(1, 1, FROM)
    plan = plan_upgrade(await checked(model, NEXT))
    add_pod(model, "db", "w1", nodeSelector={"disk": "ssd"})
    with pytest.raises(PreflightError, match=r"pod-readmission.*shop/db"):
        await examine(simulated_world(model), plan)


async def test_a_waiver_covers_only_the_workloads_that_the_plan_lists():
    def add_replica(revision):
        metadata = add_pod(model, f"web-{revision}-a", "w1", nodeSelector={"disk": "ssd"})["metadata"]
        metadata["labels"] = {"pod-template-hash": revision}
        metadata["ownerReferences"] = [{"kind": "ReplicaSet", "name": f"web-{revision}", "controller": True}]

    model = sample(1, 1, FROM)
    add_replica("old")
    plan = plan_upgrade(await checked(model, NEXT, waiving("pod-readmission")))
    assert plan.covered_losses["pod-readmission"] == {"shop/web"}
    add_replica("new")
    await examine(simulated_world(model), plan)
    add_pod(model, "db", "w1", nodeSelector={"disk": "ssd"})
    with pytest.raises(PreflightError, match="does not cover shop/db"):
        await examine(simulated_world(model), plan)


async def test_pods_that_cannot_be_listed_are_not_taken_for_safe():
    model = sample(1, 1, FROM)
    upgrade = await checked(model, NEXT)
    facts = replace(upgrade.facts, kept_pods=Unknown("forbidden"))
    check_results = run_checks(facts, upgrade.context)
    assert {entry.check for entry in check_results if entry.result == "unknown"} == {
        "undrained-pods",
        "pod-readmission",
    }


@pytest.mark.parametrize(
    ("kubelet", "to", "pods"),
    [
        ("v1.34.4", "v1.35.3", ["sidecar-with-startup-probe", "restarted-container-with-devices"]),
        ("v1.35.1", "v1.35.2", ["sidecar-with-startup-probe", "restarted-container-with-devices"]),
        ("v1.35.3", "v1.35.4", []),
        ("v1.35.10", "v1.35.12", ["awaiting-user-namespace"]),
        ("v1.35.11", "v1.35.12", []),
        ("v1.35.11", "v1.36.7", []),
        ("v1.36.6", "v1.37.3", ["selinux-volume", "awaiting-user-namespace"]),
        ("v1.37.0", "v1.37.2", []),
        ("v1.37.2", "v1.38.0", ["awaiting-user-namespace"]),
    ],
)
def test_which_hazards_an_upgrade_has(kubelet, to, pods):
    assert [hazard.pods for hazard in hazards_between(Version.parse(kubelet), Version.parse(to))] == pods


@pytest.mark.parametrize(
    ("start", "to", "via", "expected"),
    [
        ("v1.34.4", "v1.35.3", (), ["blocker w1"]),
        ("v1.34.4", "v1.35.4", (), []),
        ("v1.34.4", NEXT, ("v1.35.3",), ["blocker w1"]),
        ("v1.35.1", "v1.35.3", (), ["warn w1"]),
    ],
)
async def test_a_sidecar_with_a_startup_probe(start, to, via, expected):
    model = sample(1, 2, start)
    add_pod(model, "meshed", "w1", initContainers=[SIDECAR])
    add_pod(model, "unprobed", "w2", initContainers=[{"name": "proxy", "restartPolicy": "Always"}])
    assert await results(model, "undrained-pods", to, replace(NO_DRAIN, via=tuple(map(Version.parse, via)))) == expected


async def test_a_pod_that_waits_for_its_user_namespace():
    model = sample(1, 2, "v1.36.3")
    add_pod(model, "stuck", "w1", hostUsers=False)["status"] = {"phase": "Pending"}
    add_pod(model, "running", "w2", hostUsers=False)
    assert await results(model, "undrained-pods", TWO_HOPS) == ["blocker w1"]


async def test_selinux_labels_block_only_with_a_csi_volume_on_a_node_with_selinux():
    model = sample(1, 2, "v1.36.3")
    add_pod(model, "db", "w1", securityContext=LABEL, **csi_volume(model, "db"))
    add_pod(model, "local", "w1", securityContext=LABEL, **local_volume(model, "local", "w1"))
    add_pod(model, "unlabelled", "w1", **csi_volume(model, "unlabelled"))
    add_pod(
        model, "old", "w1", securityContext=LABEL | {"seLinuxChangePolicy": "Recursive"}, **csi_volume(model, "old")
    )
    add_pod(model, "elsewhere", "w2", securityContext=LABEL, **csi_volume(model, "elsewhere"))
    upgrade = await checked(model, TWO_HOPS)

    def blockers(facts):
        lines = findings(run_checks(facts, upgrade.context), "undrained-pods")
        return [line.rpartition(": ")[2] for line in lines if line.startswith("blocker")]

    assert blockers(upgrade.facts) == []
    facts = with_system(upgrade.facts, "w1", selinux=True)
    assert blockers(facts) == ["shop/db"]
    not_probed = {name: host for name, host in facts.hosts.items() if name != "w2"}
    assert blockers(replace(facts, hosts=not_probed)) == ["shop/db, shop/elsewhere"]


@pytest.mark.parametrize(("start", "to"), [("v1.33.9", "v1.34.4"), (FROM, NEXT)])
async def test_probes_and_csi_volumes_share_one_warning(start, to):
    model = sample(1, 1, start)
    add_pod(model, "web", "w1")["spec"]["containers"][0]["readinessProbe"] = PROBE
    add_pod(model, "db", "w1", **csi_volume(model, "db"))
    add_pod(model, "local", "w1", **local_volume(model, "local", "w1"))
    (finding,) = findings((await checked(model, to)).check_results, "undrained-pods")
    golden.check(finding, "warn", "1 pod with CSI")
    assert ("probes" in finding) == (to == "v1.34.4")

    model.denied.add("list persistentvolumes")
    (finding,) = findings((await checked(model, to)).check_results, "undrained-pods")
    assert "2 pods with CSI" in finding


def test_an_unfinished_hop_counts_as_a_hop():
    facts = sample_facts(version="v1.34.4")
    first, *others = sorted(facts.static_pods, key=lambda pod: pod.component != "kube-apiserver")
    upgraded = replace(first, image=first.image.replace("v1.34.4", "v1.35.4"))
    undrained = frozenset({"w1"})
    assert findings_of(facts, "undrained-hops", NEXT, undrained=undrained)
    assert not findings_of(replace(facts, static_pods=(upgraded, *others)), "undrained-hops", NEXT, undrained=undrained)


@pytest.mark.parametrize(
    ("to", "expected"), [(NEXT, "PodShape"), (PATCH, "KeptPodShape"), ("latest-patch", "KeptPodShape")]
)
async def test_without_the_flag_all_pods_are_listed_once(to, expected):
    world, shapes = simulated_world(sample(1, 2, FROM)), []

    class Counting:
        def __getattr__(self, name):
            return getattr(world.cluster, name)

        async def list_mapped(self, path, keep, **query):
            if path == PODS and not query.get("labels") and "nodeName" not in query.get("fields", ""):
                shapes.append(query["shape"].__name__)
            return await world.cluster.list_mapped(path, keep, **query)

    await check_upgrade(replace(world, cluster=Counting()), RequestedVersion.parse(to))
    assert shapes == [expected]


async def offer(model, to=NEXT, options=None):
    upgrade = await checked(model, to, options or Options())
    return no_drain_offer(upgrade.facts, upgrade.context, upgrade.check_results)


def with_pinned_database(model):
    add_stateful_set(model, "db", "w1", pod=pinned("w1"))
    return model


async def test_it_is_offered_only_where_it_is_allowed_and_helps():
    golden.check(await offer(with_pinned_database(sample(1, 2, FROM))), "--no-drain", "only-worker", "not support")
    assert await offer(sample(1, 2, FROM)) == ""
    assert await offer(with_pinned_database(sample(1, 2, FROM)), options=NO_DRAIN) == ""
    assert await offer(with_pinned_database(sample(1, 2, "v1.32.9")), "v1.33.9") == ""
    reboots = Options(maintenance=Maintenance(reboot="always"))
    assert await offer(with_pinned_database(sample(1, 2, FROM)), options=reboots) == ""
    assert await offer(with_pinned_database(with_kubelet_setting("kubeReserved: {memory: 2Gi}", FROM))) == ""


@pytest.mark.slow
def test_following_the_offer_unblocks_the_plan(monkeypatch, tmp_path):
    for name in ("XDG_STATE_HOME", "XDG_CONFIG_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    model = sample(1, 2, FROM)
    add_pod(model, "by-hand", "w1")
    with connected_to(model, monkeypatch):
        blocked = run_program("plan")
        followed = run_program("plan", "--no-drain", "--waive-until", UNTIL)
    assert (blocked.returncode, followed.returncode) == (4, 0)
    assert "--no-drain" in blocked.stderr
    assert "Not drained" in followed.stdout
