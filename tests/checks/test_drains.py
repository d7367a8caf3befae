"""What drains meet: pods, their volumes and budgets, and the nodes that take them."""

from dataclasses import replace
from typing import Any

import pytest

from kubectl_upgrade.checks import run_checks
from kubectl_upgrade.checks.base import CheckContext, Level
from kubectl_upgrade.model.cluster.local_volumes import LocalVolume
from kubectl_upgrade.model.cluster.nodes import MovingPod, Pdb, nodes_to_drain
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planner.make_plan import make_plan
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.steps.draining.drain import DrainNode
from tests.support import golden
from tests.support.checks import TARGET, findings_of
from tests.support.sample_facts import sample_facts, waivers

DRAIN_CHECKS = ("disruption-budgets", "unmanaged-pods", "empty-dir")


def pod(name: str, node: str, **changes: Any) -> MovingPod:
    standard: dict[str, Any] = {"namespace": "shop", "managed": True}
    return MovingPod(name=name, node=node, **(standard | changes))


def budget(rule: str, name: str = "web", **changes: Any) -> Pdb:
    """A budget for three healthy pods."""
    standard: dict[str, Any] = {"namespace": "shop", "current": 3, "desired": 2, "expected": 3, "allowed": 1}
    return Pdb(name=name, rule=rule, **(standard | changes))


def with_pods(facts: Facts, *pods: MovingPod, budgets: tuple[Pdb, ...] = ()) -> Facts:
    return replace(facts, pods=pods, budgets=budgets)


@pytest.mark.parametrize(
    ("kubelets", "target", "names"),
    [
        ({}, "v1.35.4", "cp1 cp2 cp3 w1 w2 w10"),
        ({}, "v1.34.9", ""),
        ({"cp1": "v1.35.4", "w2": "v1.35.4"}, "v1.35.4", "cp2 cp3 w1 w10"),
        # kubelets of control planes share one stage: if one needs it, all of them are drained
        ({"cp1": "v1.35.0"}, "v1.35.4", "cp1 cp2 cp3 w1 w2 w10"),
        # workers are upgraded by version, the oldest first
        ({"w1": "v1.35.0", "w10": "v1.33.1"}, "v1.35.4", "cp1 cp2 cp3 w10 w2"),
    ],
)
def test_only_nodes_with_an_older_minor_are_drained(kubelets: dict[str, str], target: str, names: str) -> None:
    nodes = {name: {"kubelet": Version.parse(version)} for name, version in kubelets.items()}
    facts = sample_facts(workers=10, nodes=nodes)
    chosen = {"cp1", "cp2", "cp3", "w1", "w2", "w10"}
    order = [node.name for node in nodes_to_drain(facts.nodes, Version.parse(target)) if node.name in chosen]
    assert order == names.split()


def test_the_planner_drains_the_same_nodes() -> None:
    nodes = {"cp1": {"kubelet": TARGET}, "w2": {"kubelet": TARGET}, "w3": {"kubelet": Version.parse("v1.35.0")}}
    facts = sample_facts(workers=3, nodes=nodes)
    plan = make_plan(facts, TARGET, (), Options())
    planned: list[str] = []
    for stage in plan.hops[0].stages:
        if stage.steps_of(DrainNode):
            pools = {pool.name: [node.name for node in pool.nodes] for pool in plan.pools}
            planned += stage.targets if isinstance(stage.targets, tuple) else pools[stage.targets.pool]  # type: ignore[union-attr]
    assert planned == [node.name for node in nodes_to_drain(facts.nodes, TARGET)] == ["cp2", "cp3", "w1"]


@pytest.mark.parametrize(
    "rule",
    [
        budget("maxUnavailable: 0", desired=3, allowed=0),
        budget("maxUnavailable: 0%", desired=3, allowed=0),
        budget("minAvailable: 100%", desired=3, allowed=0),
        budget("minAvailable: 3", desired=3, allowed=0),
        # half of one pod is one pod
        budget("minAvailable: 50%", desired=1, current=1, expected=1, allowed=0),
        # the disruption controller has not processed it yet
        budget("maxUnavailable: 0", desired=0, current=0, expected=0, allowed=0),
    ],
    ids=lambda rule: rule.rule,
)
def test_a_budget_that_never_allows_an_eviction_blocks(rule: Pdb) -> None:
    pods = [pod(name, node, budgets=("web",)) for name, node in (("c", "w2"), ("a", "w1"), ("b", "w1"))]
    (finding,) = findings_of(with_pods(sample_facts(), *pods, budgets=(rule,)), "disruption-budgets")
    assert finding.level is Level.BLOCKER
    assert finding.waivable
    golden.check(finding.message, "shop/web", rule.rule, "w1, w2", "shop/a, shop/b, shop/c")
    assert "kubectl -n shop edit pdb web" in finding.fix
    assert ("add a replica" in finding.fix) == (rule.rule == "minAvailable: 3")


def test_a_budget_that_allows_no_eviction_now_warns() -> None:
    now = budget("maxUnavailable: 1", current=2, allowed=0)
    (finding,) = findings_of(
        with_pods(sample_facts(), pod("a", "w1", budgets=("web",)), budgets=(now,)), DRAIN_CHECKS[0]
    )
    assert finding.level is Level.WARN
    golden.check(finding.message, "2 of 3", "w1")


def test_a_budget_that_its_controller_has_not_processed_warns() -> None:
    unseen = budget("maxUnavailable: 1", observed=False)
    (finding,) = findings_of(
        with_pods(sample_facts(), pod("a", "w1", budgets=("web",)), budgets=(unseen,)), DRAIN_CHECKS[0]
    )
    assert finding.level is Level.WARN
    golden.check(finding.message, "shop/web")


def test_a_budget_that_failed_to_sync_blocks() -> None:
    failed = budget("maxUnavailable: 1", allowed=0, trouble='SyncFailed: found no controller ref for pod "a"')
    (finding,) = findings_of(
        with_pods(sample_facts(), pod("a", "w1", budgets=("web",)), budgets=(failed,)), DRAIN_CHECKS[0]
    )
    assert finding.level is Level.BLOCKER
    golden.check(finding.message, failed.trouble, "w1")
    assert "describe pdb web" in finding.fix


def test_a_budget_that_cannot_be_read_warns() -> None:
    (finding,) = findings_of(
        with_pods(sample_facts(), budgets=(budget("", trouble="it cannot be read: 1"),)), DRAIN_CHECKS[0]
    )
    assert finding.level is Level.WARN
    golden.check(finding.message, "shop/web")


def test_two_budgets_over_one_pod_block_although_both_allow_it() -> None:
    both = budget("maxUnavailable: 1"), budget("maxUnavailable: 1", name="all")
    (finding,) = findings_of(
        with_pods(sample_facts(), pod("a", "w1", budgets=("all", "web")), budgets=both), DRAIN_CHECKS[0]
    )
    assert finding.level is Level.BLOCKER
    golden.check(finding.message, "all and web", "w1", "shop/a")


@pytest.mark.parametrize(
    ("changes", "rule", "held"),
    [
        ({"ready": True}, budget("maxUnavailable: 1"), False),
        ({"ready": True}, budget("minAvailable: 3", desired=3, allowed=0), True),
        # the Eviction API ignores budgets for a pod that never ran
        ({"pending": True, "ready": False}, budget("minAvailable: 3", desired=3, current=2, allowed=0), False),
        ({"ready": False}, budget("minAvailable: 3", desired=3, current=2, allowed=0), True),
        # with the default policy IfHealthyBudget the healthy pods suffice without this one
        ({"ready": False}, budget("minAvailable: 3", desired=3, current=3, expected=3, allowed=0), False),
        ({"ready": False}, budget("minAvailable: 3", desired=3, current=2, allowed=0, unready_may_go=True), False),
    ],
)
def test_evictions_are_predicted_as_the_eviction_api_decides(changes: dict[str, Any], rule: Pdb, *, held: bool) -> None:
    facts = with_pods(sample_facts(), pod("a", "w1", budgets=("web",), **changes), budgets=(rule,))
    assert bool(findings_of(facts, "disruption-budgets")) == held


def with_stubborn_pod(facts: Facts) -> Facts:
    """Every drain check finds something on w1 if w1 is drained."""
    alone = pod(
        "a", "w1", budgets=("web",), managed=False, local_volumes=(LocalVolume("emptyDir", "tmp", holds_state=False),)
    )
    return with_pods(facts, alone, budgets=(budget("maxUnavailable: 0", allowed=0),))


@pytest.mark.parametrize("check", DRAIN_CHECKS)
def test_nodes_that_are_not_drained_have_no_findings(check: str) -> None:
    assert findings_of(with_stubborn_pod(sample_facts()), check)
    assert not findings_of(with_stubborn_pod(sample_facts()), check, "v1.34.9")
    assert not findings_of(with_stubborn_pod(sample_facts(nodes={"w1": {"kubelet": TARGET}})), check)
    assert not findings_of(with_stubborn_pod(sample_facts()), check, drains=False)


def test_pods_without_a_controller_block_in_the_order_of_the_drains() -> None:
    pods = [
        pod("b", "w1", managed=False),
        pod("a", "w2", managed=False),
        pod("c", "cp1", managed=False),
        pod("d", "w1"),
    ]
    (finding,) = findings_of(with_pods(sample_facts(), *pods), "unmanaged-pods")
    assert finding.level is Level.BLOCKER
    golden.check(finding.message, "shop/c, shop/b, shop/a", "cp1, w1, w2")


def test_a_plan_that_deletes_unmanaged_pods_is_not_blocked_by_them() -> None:
    facts = with_pods(sample_facts(), pod("a", "w1", managed=False))
    (finding,) = findings_of(facts, "unmanaged-pods", keeps_unmanaged=False)
    assert finding.level is Level.WARN
    golden.check(finding.message, "shop/a")


def test_a_waiver_lists_the_pods_that_it_covers() -> None:
    facts = with_pods(sample_facts(), pod("a", "w1", managed=False))
    options = Options(waivers=waivers("unmanaged-pods"))
    plan = make_plan(facts, TARGET, run_checks(facts, CheckContext(TARGET), options.waived), options)
    assert plan.waivers[0].covers == ("shop/a",)
    assert {drain.unmanaged_pods for drain in plan.steps_of(DrainNode)} == {"stop"}


def test_unknown_pods_are_reported_once() -> None:
    pods = replace(sample_facts(), pods=Unknown("this identity may not list pods"))
    assert [bool(findings_of(pods, check)) for check in DRAIN_CHECKS] == [False, True, False]
    budgets = replace(sample_facts(), budgets=Unknown("this identity may not list budgets"))
    assert [bool(findings_of(budgets, check)) for check in DRAIN_CHECKS] == [True, False, False]
    for facts, check in (pods, DRAIN_CHECKS[1]), (budgets, DRAIN_CHECKS[0]):
        (finding,) = findings_of(facts, check)
        assert finding.level is Level.WARN
        assert "this identity may not list" in finding.message
        assert not findings_of(facts, check, "v1.34.9")


AUTOSCALER = [
    pod("cluster-autoscaler-7d9c6b8f5-x2k4q", "cp1", namespace="kube-system"),
    pod("cluster-autoscaler-7d9c6b8f5-aaaaa", "cp2", namespace="kube-system"),
    pod("web-7d9c6b8f5-x2k4q", "w1"),
]


def test_an_autoscaler_that_should_be_paused_is_reported():
    (finding,) = findings_of(with_pods(sample_facts(), *AUTOSCALER), "cluster-autoscaler")
    assert finding.level is Level.WARN
    golden.check(finding.message, "kube-system/cluster-autoscaler")
    golden.check(finding.fix, "kubectl -n kube-system scale deployment cluster-autoscaler --replicas=0")


def test_there_is_no_finding_without_an_autoscaler_or_drained_workers():
    facts = sample_facts()
    assert not findings_of(with_pods(facts, AUTOSCALER[-1]), "cluster-autoscaler")
    assert not findings_of(with_pods(facts, *AUTOSCALER), "cluster-autoscaler", "v1.34.9")
    assert not findings_of(with_pods(sample_facts(workers=0), *AUTOSCALER), "cluster-autoscaler")


@pytest.mark.parametrize(("instances", "level"), [(3, Level.WARN), (1, Level.BLOCKER)])
def test_a_budget_with_a_controller_is_never_to_be_edited(instances: int, level: Level) -> None:
    primary = budget("minAvailable: 1", "primary", owner="Cluster db", current=1, desired=1, expected=1, allowed=0)
    pods = [pod(f"db-{n}", "w1", owner="db", budgets=() if n else ("primary",)) for n in range(instances)]
    (found,) = findings_of(with_pods(sample_facts(), *pods, budgets=(primary,)), "disruption-budgets")
    assert found.level == level
    golden.check(found.message, "Cluster db")
    assert "Cluster db" in found.fix
    assert "edit" not in found.fix
