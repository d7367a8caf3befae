"""MachineDeployments in a plan: what is allowed, and how later changes are recognised."""

import re
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from kubectl_upgrade.model.cluster.machines import ClusterObject, DeploymentObject, Machines, Rollout
from kubectl_upgrade.model.errors import PlanError
from kubectl_upgrade.model.plan.planned_machines import ClusterTopology
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.planfile.drift.skipped_targets import managed_skipped
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.stages.targets import left_behind, targets_of
from tests.support import golden
from tests.support.sample_facts import sample_facts
from tests.support.stages import stage_named

TEXT = (Path(__file__).parents[2] / "plans" / "machine-deployments.yaml").read_text()
STAGE = TEXT[TEXT.index("  # MachineDeployments kube-system") : TEXT.rindex("  # All 4 nodes")]
ENTRIES = TEXT[TEXT.index("\nmachineDeployments:\n") :]
SETTLED = Rollout(observed=True, wanted=2, replicas=2, updated=2, ready=2, available=2)


def refused(text: str) -> str:
    with pytest.raises(PlanError) as caught:
        load_checked(text.encode(), "p")
    return caught.value.message


def plan_of(text: str = TEXT) -> Plan:
    return load_checked(text.encode(), "p")


def test_the_example_is_valid_and_explains_its_stages() -> None:
    plan = plan_of()
    assert [entry.name for entry in plan.machine_deployments] == ["prod-pool1", "prod-pool2"]
    assert "kube-system/prod-pool1 (2 Machines, maxSurge 1, maxUnavailable 0)" in STAGE
    stage = stage_named(plan.hops[0], "machine-deployments")
    names = [target.name for target in targets_of(plan, plan.hops[0], stage)]
    assert names == ["kube-system:prod-pool1", "kube-system:prod-pool2"]
    assert left_behind(plan) == ()


def test_rollouts_come_after_every_control_plane_and_once() -> None:
    early = TEXT.replace(STAGE, "").replace("  # The cluster: wait", f"{STAGE.rstrip()}\n  # The cluster: wait")
    assert "upgrade-machine-deployment" not in early[early.index("- stage: add-ons") :]
    plan_of(early)  # after the control planes' static pods and before their kubelets
    first = STAGE.rstrip() + "\n  # cp1:"
    golden.check(refused(TEXT.replace(STAGE, "").replace("  # cp1:", first, 1)))
    again = STAGE.replace("stage: machine-deployments", "stage: again")
    golden.check(refused(TEXT.replace(STAGE, STAGE + again)), "upgrade-machine-deployment")


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("targets: machineDeployments", "targets: cluster"),
        ("targets: machineDeployments", "targets: clusterTopologies"),
        ("api: cluster.k8s.io/v1alpha1", "api: apps/v1"),
        ("namespace: kube-system", 'namespace: "../../secrets"'),
        ("name: prod-pool2", "name: prod-pool1"),
        ("strategy: RollingUpdate", "strategy: Recreate"),
        ("    steps:\n    - {do: upgrade-m", "    workersInParallel: true\n    steps:\n    - {do: upgrade-m"),
        ("deployment, with: {version: v1.37.3", "deployment, with: {version: v1.38.4"),
        ("deployment, with: {", "deployment, with: {stallSeconds: 0, "),
    ],
)
def test_invalid_entries_are_refused(old: str, new: str) -> None:
    # edit the list of MachineDeployments, or else their stage
    part = ENTRIES if old in ENTRIES else STAGE
    assert old in part
    golden.check(refused(TEXT.replace(part, part.replace(old, new, 1))))


def test_deployments_whose_kubelets_would_be_too_old_are_refused() -> None:
    old = re.sub(r"version: v1\.36\.3, strategy", "version: v1.33.4, strategy", TEXT, count=1)
    golden.check(refused(old), "kube-system:prod-pool1", "v1.33.4")
    assert left_behind(plan_of(TEXT.replace(STAGE, ""))) == ("kube-system:prod-pool1", "kube-system:prod-pool2")


def found(number: int, **changes: Any) -> DeploymentObject:
    standard: dict[str, Any] = {
        "api": "cluster.k8s.io/v1alpha1",
        "namespace": "kube-system",
        "name": f"prod-pool{number}",
        "uid": f"00000000-0000-4000-9000-{number:012d}",
        "version": Version.parse("v1.36.3"),
        "strategy": "RollingUpdate",
        "rollout": SETTLED,
    }
    return DeploymentObject(**(standard | changes))


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({}, None),
        ({"name": "another"}, "has left the cluster"),
        ({"uid": "another"}, "was replaced since the plan was made"),
        ({"version": None}, "no longer has a version"),
        ({"version": Version.parse("v1.38.0")}, "is now at v1.38.0, which is newer than the target version"),
        ({"version": Version.parse("v1.36.8")}, "is at v1.36.8 now, and was at v1.36.3 in the plan"),
        ({"paused": "its Cluster"}, "is paused by its Cluster"),
    ],
)
def test_changed_deployments_are_skipped(changes: dict[str, Any], reason: str | None) -> None:
    facts = replace(sample_facts(), machines=Machines(deployments=(found(1, **changes), found(2))))
    skipped = dict(managed_skipped(plan_of(), facts, frozenset()))
    assert skipped == ({"kube-system:prod-pool1": reason} if reason else {})


def test_started_rollouts_may_differ_and_unreadable_ones_are_not_missing() -> None:
    moved = (found(1, version=Version.parse("v1.37.3"), paused="it"), found(2))
    facts = replace(sample_facts(), machines=Machines(deployments=moved))
    assert dict(managed_skipped(plan_of(), facts, frozenset({"kube-system:prod-pool1"}))) == {}
    unread = replace(facts, machines=Machines(unread=("machines: forbidden",)))
    assert dict(managed_skipped(plan_of(), unread, frozenset())) == {}


def test_topologies_are_compared_too() -> None:
    entry = ClusterTopology(
        namespace="prod",
        name="prod",
        uid="00000000-0000-4000-9000-000000000009",
        api="cluster.x-k8s.io/v1beta2",
        version=Version.parse("v1.36.3"),
    )
    plan = replace(plan_of(), machine_deployments=(), cluster_topologies=(entry,))
    there = ClusterObject(api=entry.api, namespace="prod", name="prod", uid=entry.uid, topology=entry.version)
    facts = sample_facts()
    assert dict(managed_skipped(plan, replace(facts, machines=Machines(clusters=(there,))), frozenset())) == {}
    gone = dict(managed_skipped(plan, facts, frozenset()))
    golden.check(gone)
