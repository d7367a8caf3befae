"""Pods and disruption budgets that drains would meet, gathered from a cluster."""

import pytest

from kubectl_upgrade.model.cluster.apiserver import Admission
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.world import Json
from tests.support.gather import BUDGETS, PODS, FakeCluster, FakeNodes, lab, look


def bare_pod(name: str, labels: dict[str, str]) -> Json:
    metadata = {"namespace": "shop", "name": name, "labels": labels}
    return {"metadata": metadata, "spec": {"nodeName": "w1"}, "status": {"phase": "Running"}}


def budget(namespace: str) -> Json:
    spec = {"maxUnavailable": 0, "selector": {"matchLabels": {"app": "web"}}}
    return {"metadata": {"namespace": namespace, "name": "b"}, "spec": spec}


def test_pods_have_the_budgets_of_their_namespace() -> None:
    pods = [bare_pod("a", {"app": "web"}), bare_pod("b", {})]
    cluster = FakeCluster(lab(), collections={PODS: pods, BUDGETS: [budget("shop"), budget("other")]})
    facts = look(cluster, FakeNodes(), target=Version(1, 35, 4))
    assert isinstance(facts.pods, tuple)
    assert [(str(pod), pod.budgets) for pod in facts.pods] == [("shop/a", ("b",)), ("shop/b", ())]
    assert isinstance(facts.budgets, tuple)
    assert [str(budget) for budget in facts.budgets] == ["shop/b", "other/b"]
    assert facts.admission == Admission()


def test_pods_are_not_listed_when_nothing_is_drained() -> None:
    cluster = FakeCluster(lab())
    facts = look(cluster, FakeNodes(), target=Version(1, 34, 9))
    assert facts.pods == facts.budgets == Unknown("not asked: nothing is drained", needed=False)
    assert set(cluster.collections) == {PODS, BUDGETS}


@pytest.mark.parametrize(
    ("path", "field", "reason"),
    [
        (PODS, "pods", "you lack the permission to list pods in all namespaces"),
        (
            BUDGETS,
            "budgets",
            "you lack the permission to list poddisruptionbudgets.policy in all namespaces",
        ),
    ],
)
def test_forbidden_lists_are_unknown(path: str, field: str, reason: str) -> None:
    facts = look(FakeCluster(lab(), forbidden=frozenset({path})), FakeNodes())
    assert getattr(facts, field) == Unknown(f"{reason}; `kubectl upgrade-cp rbac` prints the required role")
