"""The state of nodes, and those that an upgrade leaves alone."""

from dataclasses import replace
from typing import Any

import pytest

from kubectl_upgrade.checks import CHECKS, blockers, run_checks
from kubectl_upgrade.checks.base import CheckContext, Level
from kubectl_upgrade.facts.gather import gather
from kubectl_upgrade.model.cluster.placement import Taint
from kubectl_upgrade.model.facts import Facts, Kubelet
from kubectl_upgrade.model.host.kubelet_config import KubeletConfig
from kubectl_upgrade.model.host.system import Host
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.drift.detect import drift_of
from kubectl_upgrade.planfile.drift.expected import Progress
from kubectl_upgrade.planner.make_plan import make_plan
from kubectl_upgrade.planner.options import Options, Selection
from kubectl_upgrade.planner.pools.workers import left_out_of
from kubectl_upgrade.simulation.cluster import ModelCluster
from kubectl_upgrade.simulation.resources.api_paths import NODES
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import golden
from tests.support.checks import TARGET, findings_of, found, host_of, messages_of, results_of, with_host, with_system
from tests.support.sample_facts import sample_facts


def test_a_node_that_is_not_ready_is_reported() -> None:
    golden.check(messages_of(sample_facts(nodes={"w2": {"ready": False}}), "nodes-ready"), "w2")


@pytest.mark.parametrize(
    ("kubelet", "since", "level", "expected"),
    [
        ({"restarts": 9}, 86_400, "", ""),
        ({"restarts": 0}, 3, "", ""),
        ({"restarts": 2}, 3, "info", "systemd restarted the kubelet within the last minute; restarts: 2"),
        ({"restarts": 3}, 59, "warn", "systemd restarted the kubelet within the last minute; restarts: 3"),
        (
            {"restarts": 3, "healthy": False},
            59,
            "blocker",
            "systemd restarted the kubelet within the last minute; restarts: 3",
        ),
        ({"restarts": 3}, 60, "", ""),
        (
            {"active": False, "last_lines": ("a", "unknown flag: --x")},
            None,
            "blocker",
            "last log line: unknown flag: --x",
        ),
        ({"healthy": False}, 86_400, "warn", "health check does not pass"),
    ],
)
@pytest.mark.parametrize("node", ["cp1", "w2"])
def test_an_unhealthy_or_restarting_kubelet_is_reported(
    node: str, kubelet: dict[str, Any], since: int | None, level: str, expected: str
) -> None:
    steady = Kubelet(active=True, restarts=0, healthy=True, last_lines=())
    facts = with_host(sample_facts(), node, kubelet=replace(steady, **kubelet))
    problems = found(with_system(facts, node, kubelet_seconds=since), "kubelet-steady")
    assert [(seen, expected in message) for seen, message in problems] == ([(level, True)] if level else [])


def test_a_kubelet_that_another_check_reports_is_not_repeated() -> None:
    facts = sample_facts(nodes={"w1": {"ready": False}})
    for name in ("w1", "w2", "cp1"):
        facts = with_host(facts, name, kubelet=Unknown("no systemd"))
    golden.check(found(facts, "kubelet-steady"), "blocker", "w2")


@pytest.mark.parametrize(
    ("hostname", "flags", "since", "expected"),
    [
        ("W1", {}, 60, ""),
        ("elsewhere", {"hostname-override": "w1"}, 60, ""),
        ("elsewhere", {}, None, ""),
        ("elsewhere", {}, 60, "w1: the hostname is elsewhere, but the Node is named w1"),
        ("w1.example.org", {}, 60, "would try to register as w1.example.org"),
        ("w1", {"hostname-override": "w9"}, 60, "w1: the kubelet's --hostname-override is w9"),
    ],
)
def test_a_hostname_that_differs_from_the_node_blocks(
    hostname: str, flags: dict[str, str], since: int | None, expected: str
) -> None:
    facts = with_system(sample_facts(), "w1", kubelet_seconds=since)
    facts = with_host(facts, "w1", kubelet_config=KubeletConfig(hostname_override=flags.get("hostname-override", "")))
    host = host_of(facts, "w1").host
    assert isinstance(host, Host)
    problems = found(with_host(facts, "w1", host=replace(host, hostname=hostname)), "hostnames")
    assert [(level, expected in message) for level, message in problems] == ([("blocker", True)] if expected else [])


def test_nodes_cordoned_by_others_are_reported() -> None:
    own = "upgrade-cp.node-restriction.kubernetes.io/cordoned-by"
    facts = sample_facts(nodes={"w1": {"cordoned": True}, "cp1": {"cordoned": True, "annotations": {own: "12345678"}}})
    golden.check(results_of(facts, "cordoned-nodes", short_run_id="12345678"), "info", "w1")
    workers = {name: {"cordoned": True} for name in ("w1", "w2")}
    reserved = {name: {"taints": (Taint("control-plane", "NoSchedule"),)} for name in ("cp1", "cp2", "cp3")}
    golden.check(results_of(sample_facts(nodes=workers | reserved), "cordoned-nodes")[0], "warn")
    assert results_of(sample_facts(nodes=workers), "cordoned-nodes")[0].startswith("info"), "control planes take pods"


def test_left_out_workers_are_reported_and_not_counted_as_drained() -> None:
    facts = sample_facts(workers=2)
    context = CheckContext(TARGET, left_out=frozenset({"w2"}))
    assert "w2" not in {node.name for node in context.drained(facts.nodes)}
    (finding,) = CHECKS["left-out-workers"].judge(facts, context)
    assert finding.level is Level.INFO
    golden.check(finding.message, "w2", "v1.34.4")
    assert findings_of(facts, "left-out-workers") == []


def test_a_worker_that_would_be_too_old_cannot_be_left_out() -> None:
    facts = sample_facts(workers=2, nodes={"w2": {"kubelet": Version.parse("v1.31.2")}})
    found = findings_of(facts, "left-out-workers", left_out=frozenset({"w2"}))
    assert [(finding.level, finding.node) for finding in found] == [(Level.BLOCKER, "w2"), (Level.INFO, None)]


def _off(*names, **changes):
    """Facts of a cluster in which these workers are switched off."""
    facts = sample_facts(workers=2, nodes={name: {"ready": False, **changes} for name in names})
    return replace(facts, hosts={**facts.hosts, **dict.fromkeys(names, Unknown("Connection timed out"))})


def test_a_worker_that_is_off_is_reported_and_does_not_block():
    facts = _off("w2")
    assert left_out_of(facts, Selection()) == {"w2"}
    check_results = run_checks(facts, CheckContext(TARGET, left_out=frozenset({"w2"})))
    assert blockers(check_results) == ()
    warnings = [str(check_result) for check_result in check_results if check_result.result == "warn"]
    assert len(warnings) == 1
    golden.check(warnings[0], "w2", "left-out-workers")


def test_a_worker_that_is_off_may_be_too_old():
    """Such a worker could not rejoin anyway, so the others go on."""
    check_results = run_checks(
        _off("w2", kubelet=Version.parse("v1.30.2")), CheckContext(TARGET, left_out=frozenset({"w2"}))
    )
    assert blockers(check_results) == ()
    assert "it could not rejoin the cluster: kubelet v1.30.2" in " ".join(map(str, check_results))


def test_an_unhealthy_worker_that_answers_is_not_off():
    facts = sample_facts(workers=2, nodes={"w2": {"ready": False}})
    assert left_out_of(facts, Selection()) == frozenset()
    (finding,) = findings_of(facts, "nodes-ready")
    golden.check(finding.fix, "--exclude", "w2")


@pytest.mark.slow
def test_workers_block_when_none_of_them_answers():
    facts = _off("w1", "w2")
    assert left_out_of(facts, Selection()) == frozenset()
    found = blockers(run_checks(facts, CheckContext(TARGET)))
    assert [(one.check, one.finding.node) for one in found] == [("nodes-reachable", "w1"), ("nodes-reachable", "w2")]


def test_a_worker_selected_by_name_is_not_left_out():
    assert "w2" not in left_out_of(_off("w2"), Selection(select=("w2",)))


def test_another_upgrade_on_a_left_out_worker_blocks():
    facts = sample_facts(workers=2, nodes={"w2": {"labels": {"kubeone.io/upgrade-in-progress": ""}}})
    judged = blockers(run_checks(facts, CheckContext(TARGET, left_out=frozenset({"w2"}))))
    assert [check_result.check for check_result in judged] == ["no-upgrade-in-process"]


def _with_marks(name, **marks):
    """A sample cluster in which this Node has the given labels, annotations and taints."""
    model = sample()
    node = model.store.find(NODES, name)
    for kind in ("labels", "annotations"):
        node["metadata"].setdefault(kind, {}).update(marks.get(kind, {}))
    node["spec"]["taints"] = marks.get("taints", [])
    return model


@pytest.mark.slow
@pytest.mark.parametrize(
    "marks",
    [
        {"labels": {"type": "virtual-kubelet"}},
        {"labels": {"virtual-kubelet.io/provider": "admiralty"}},
        {"taints": [{"key": "virtual-kubelet.io/provider", "value": "azure", "effect": "NoSchedule"}]},
        {"labels": {"liqo.io/type": "virtual-node"}},
        {"annotations": {"kwok.x-k8s.io/node": "fake"}},
    ],
)
async def test_a_virtual_node_is_reported_and_left_alone(marks):
    facts = await gather(simulated_world(_with_marks("w2", **marks)))
    assert facts.virtual_nodes == ("w2",)
    assert "w2" not in {node.name for node in facts.nodes} | facts.hosts.keys()
    (finding,) = findings_of(facts, "virtual-nodes")
    assert (finding.level.value, finding.message.rpartition(": ")[2]) == ("info", "w2")
    check_results = run_checks(facts, CheckContext(TARGET))
    assert blockers(check_results) == ()
    plan = make_plan(facts, TARGET, check_results, Options())
    assert [worker.name for pool in plan.pools for worker in pool.nodes] == ["w1", "w3"]


async def test_other_taints_and_labels_do_not_make_a_node_virtual():
    taints = [{"key": "node-role.kubernetes.io/gpu", "effect": "NoSchedule"}]
    model = _with_marks(
        "w2", labels={"type": "gpu"}, annotations={"example.com/virtual-kubelet.io": "no"}, taints=taints
    )
    assert (await gather(simulated_world(model))).virtual_nodes == ()


async def test_a_control_plane_is_never_virtual():
    model = _with_marks("cp1", labels={"type": "virtual-kubelet"})
    facts = await gather(simulated_world(model))
    assert len(facts.control_planes) == 3


LABELS = {"kubernetes.io/os": "windows"}


def with_windows() -> Facts:
    """w2 has Windows, no facts, and everything that would block on Linux."""
    changes = {"labels": LABELS, "ready": False, "kernel": "10.0.20348", "internal_ip": "10.0.0.11", "cordoned": True}
    facts = sample_facts(nodes={"w2": changes})
    return replace(facts, hosts={name: host for name, host in facts.hosts.items() if name != "w2"})


def labelled(model: ModelCluster) -> ModelCluster:
    node = model.store.find(NODES, "w2")
    assert node is not None
    node["metadata"].setdefault("labels", {}).update(LABELS)
    return model


@pytest.mark.parametrize(
    ("changes", "target", "warns"),
    [
        ({}, "v1.35.12", True),
        ({}, "v1.36.8", False),
        ({"cordoned": True}, "v1.35.12", False),
        ({"taints": (Taint("os", "NoSchedule"),)}, "v1.35.12", False),
    ],
)
def test_kubeadms_job_may_run_on_windows(changes: dict[str, Any], target: str, *, warns: bool) -> None:
    facts = sample_facts(version="v1.35.4", nodes={"w1": {"labels": LABELS, **changes}})
    found = [finding for finding in findings_of(facts, "windows-workers", target) if finding.level is Level.WARN]
    assert [finding.fix.partition("`")[2].partition("`")[0] for finding in found] == (
        ["kubectl cordon w1"] if warns else []
    )


def test_windows_workers_are_the_only_finding() -> None:
    (finding,) = findings_of(with_windows(), "windows-workers")
    assert finding.level.value == "info"
    golden.check(finding.message, "w2", "v1.34.4")
    others = [
        j
        for j in run_checks(with_windows(), CheckContext(TARGET))
        if j.result != "pass" and j.check != "windows-workers"
    ]
    assert not [str(check_result) for check_result in others if "w2" in str(check_result)]
    assert not findings_of(sample_facts(), "windows-workers")


def test_a_too_old_kubelet_blocks_on_windows_too() -> None:
    facts = sample_facts(nodes={"w2": {"labels": LABELS, "kubelet": Version.parse("v1.31.0")}})
    assert [f.node for f in findings_of(facts, "version-skew")] == ["w2"]


async def test_a_windows_worker_is_neither_asked_nor_planned_nor_reported_as_new() -> None:
    model = labelled(sample())
    probed: list[str] = []

    model.publish_configuration()
    facts = await gather(simulated_world(model))
    probed.extend(facts.hosts)
    assert "w2" not in probed
    assert [node.name for node in CheckContext(TARGET).drained(facts.nodes)] == ["cp1", "cp2", "cp3", "w1", "w3"]
    plan = make_plan(facts, TARGET, run_checks(facts, CheckContext(TARGET)), Options())
    assert [worker.name for pool in plan.pools for worker in pool.nodes] == ["w1", "w3"]
    nothing = Progress(short_run_id="", changed=frozenset(), steps_done=frozenset(), targets_done=frozenset())
    assert drift_of(plan, facts, nothing).new == ()


def test_a_windows_worker_that_falls_too_far_behind_is_reported_with_the_hop() -> None:
    def warnings(version: str, target: str) -> list[Any]:
        facts = sample_facts(version=version, nodes={"w1": {"labels": LABELS, "taints": (Taint("os", "NoSchedule"),)}})
        return [finding for finding in findings_of(facts, "windows-workers", target) if finding.level is Level.WARN]

    (finding,) = warnings("v1.34.4", "v1.38.0")
    golden.check([finding.message, finding.fix], "w1", "v1.38", "--to v1.37")
    assert warnings("v1.34.4", "v1.37.3") == warnings("v1.37.3", "v1.38.0") == []
