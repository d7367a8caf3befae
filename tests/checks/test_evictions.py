"""What evictions cost: unfinished work, a StatefulSet's majority, and a template that has never run."""

from dataclasses import replace

import pytest

from kubectl_upgrade.facts.pods.read import moving_pod
from kubectl_upgrade.model.cluster.nodes import MovingPod
from kubectl_upgrade.model.cluster.workloads import Controllers, Job, StatefulSet
from kubectl_upgrade.model.unknown import Unknown
from tests.support import golden
from tests.support.checks import results_of
from tests.support.sample_facts import sample_facts


def pod(name, node="w1", kind="StatefulSet", **more):
    owner = name.rpartition("-")[0] if kind else ""
    return MovingPod(namespace="shop", name=name, node=node, managed=bool(kind), kind=kind, owner=owner, **more)


def facts_with(*pods, **controllers):
    return replace(sample_facts(), pods=pods, controllers=Controllers(**controllers))


WORK = facts_with(
    pod("runner", kind="", finishes=True),
    pod("month-end-x", kind="Job", finishes=True),
    pod("export-x", kind="Job", finishes=True),
    pod("airflow-0", do_not_evict="karpenter.sh/do-not-disrupt=true"),
    pod("db-0"),
    jobs={"shop/month-end": Job(retries=0), "shop/export": Job(retries=6)},
)


@pytest.mark.parametrize("waits", [True, False])
def test_unfinished_work_is_named(waits):
    found = results_of(WORK, "unfinished-work", waits_for_work=waits)
    assert [one.split()[0] for one in found] == ["warn", "warn", "warn", "info"]
    golden.check(found, "Pod shop/runner", "Job shop/month-end", "StatefulSet shop/airflow", "shop/export")


def test_runners_that_cannot_be_read_and_pods_of_other_operators_are_named():
    kinds = {"arc-x": "EphemeralRunner.actions.github.com", "build-x": "TaskRun.tekton.dev"}
    pods = [pod(name, kind=kind, finishes=True) for name, kind in kinds.items()]
    found = results_of(facts_with(*pods, busy_runners=Unknown("no permission")), "unfinished-work")
    golden.check(found, "shop/arc", "shop/build")


def test_pods_that_declare_more_than_the_plan_waits_are_named():
    facts = facts_with(pod("gitlab-0", grace_seconds=3600), pod("model-0", start_seconds=2400))
    golden.check(results_of(facts, "wait-limits", drain_cap_seconds=900), "shop/gitlab", "shop/model")
    assert results_of(facts, "wait-limits", recovery_cap_seconds=2400) == []


@pytest.mark.parametrize(
    ("ready", "since", "warnings"),
    [("True", "00:00:20", 0), ("True", "00:40:00", 1), ("True", "23:00:00", 0), ("False", "00:00:00", 1)],
    ids=["quick", "slow", "recovered-later", "starting"],
)
def test_the_defaults_of_cloudnative_pg_are_named_only_if_the_start_may_be_slow(ready, since, warnings):
    containers = [{"startupProbe": {"failureThreshold": 360, "periodSeconds": 10}}]
    instance = {
        "metadata": {"namespace": "shop", "name": "db-1"},
        "spec": {"nodeName": "w1", "terminationGracePeriodSeconds": 1800, "containers": containers},
        "status": {
            "startTime": "2026-01-01T00:00:00Z",
            "conditions": [{"type": "Ready", "status": ready, "lastTransitionTime": f"2026-01-01T{since}Z"}],
        },
    }
    assert len(results_of(facts_with(moving_pod(instance, ())), "wait-limits")) == warnings


def test_work_on_nodes_that_are_not_drained_is_not_named():
    assert results_of(WORK, "unfinished-work", "v1.34.9") == []


@pytest.mark.parametrize(
    ("nodes", "replicas", "more", "warns"),
    [
        ("w1 w2 w3", 3, {}, False),
        ("w1 w1 w2", 3, {}, True),
        ("w1 w1 w2", 3, {"budgets": ("db",)}, False),
        ("w1 w2", 3, {}, True),
        ("w1", 3, {}, False),
        ("w1 w1", 2, {}, False),
        ("w1 w1 w2 w2 w3", 5, {}, False),
    ],
)
def test_a_majority_at_risk_is_named(nodes, replicas, more, warns):
    pods = [pod(f"db-{ordinal}", node, **more) for ordinal, node in enumerate(nodes.split())]
    found = results_of(
        facts_with(*pods, stateful_sets={"shop/db": StatefulSet(replicas=replicas)}), "stateful-set-majority"
    )
    assert ["shop/db" in one for one in found] == ([True] if warns else [])


def test_only_pods_that_would_change_their_template_are_outdated():
    pods = [pod(f"vault-{ordinal}", revision=revision) for ordinal, revision in enumerate(("old", "old", "new"))]
    vault = StatefulSet(replicas=3, update_revision="new", first_updated=1)
    golden.check(results_of(facts_with(*pods, stateful_sets={"shop/vault": vault}), "outdated-pods"), "vault has 1 pod")


def test_unreadable_stateful_sets_are_reported():
    golden.check(results_of(facts_with(stateful_sets=Unknown("no permission")), "outdated-pods"), "no permission")
