"""What about MachineDeployments blocks an upgrade, what is only reported, and who upgrades their control plane."""

from dataclasses import replace
from typing import Any

from kubectl_upgrade.checks import CHECKS
from kubectl_upgrade.checks.base import Finding, Level
from kubectl_upgrade.model.cluster.machines import DeploymentObject, Machines, NodeOwner, Rollout
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.versions import Version
from tests.support import golden
from tests.support.checks import TARGET, findings_of
from tests.support.sample_facts import sample_facts

SETTLED = Rollout(observed=True, wanted=2, replicas=2, updated=2, ready=2, available=2)


def deployment(**changes: Any) -> DeploymentObject:
    standard: dict[str, Any] = {
        "api": "cluster.k8s.io/v1alpha1",
        "namespace": "kube-system",
        "name": "pool1",
        "uid": "uid-pool1",
        "version": Version.parse("v1.34.4"),
        "strategy": "RollingUpdate",
        "rollout": SETTLED,
    }
    return DeploymentObject(**(standard | changes))


def owner(**changes: Any) -> NodeOwner:
    standard: dict[str, Any] = {
        "machine": "kube-system/m1",
        "owner": "MachineDeployment/pool1",
        "deployment": "uid-pool1",
    }
    return NodeOwner(**(standard | changes))


def found(facts: Facts, check: str = "machine-deployments", **machines: Any) -> list[Finding]:
    return findings_of(replace(facts, machines=Machines(**machines)), check)


def test_healthy_machines_have_no_findings() -> None:
    facts = sample_facts()
    assert found(facts) == []
    assert found(facts, "managed-control-plane") == []
    assert found(facts, deployments=(deployment(),), owners={"w1": owner()}) == []


def test_unreadable_machines_block() -> None:
    (finding,) = found(sample_facts(), unread=("machines.cluster.k8s.io: this identity may not list them",))
    assert finding.level is Level.BLOCKER
    assert finding.waivable
    golden.check(finding.message)


def test_a_paused_deployment_or_cluster_blocks() -> None:
    (finding,) = found(sample_facts(), deployments=(deployment(paused="its Cluster prod/prod"),))
    assert finding.level is Level.BLOCKER
    golden.check(finding.message, "prod/prod")
    assert found(sample_facts(), deployments=(deployment(paused="it", version=TARGET),)) == []


def test_unusual_machine_deployments_are_reported_without_blocking() -> None:
    rolling = replace(SETTLED, updated=1)
    for changes, part in (
        (
            {"strategy": "OnDelete"},
            "uses the OnDelete strategy: its version is updated, but its Machines are not replaced",
        ),
        ({"strategy": "Recreate"}, "unknown strategy Recreate, so it is not upgraded"),
        ({"version": None}, "has no Kubernetes version, so it is not upgraded"),
        ({"rollout": rolling}, "has not finished its last rollout: 1 updated, 2 ready"),
    ):
        (finding,) = found(sample_facts(), deployments=(deployment(**changes),))
        assert finding.level is Level.WARN
        assert part in finding.message


def test_deployments_of_unclear_ownership_are_left_alone() -> None:
    (finding,) = found(sample_facts(), elsewhere={"MachineDeployment prod/md-0": "no Machine of it is a node here"})
    assert finding.level is Level.INFO
    golden.check(finding.message, "MachineDeployment", "prod/md-0")


def test_nodes_that_no_deployment_replaces_are_reported() -> None:
    owners = {"w1": owner(owner="MachineSet/old", deployment=""), "w2": owner(here=False, deployment="")}
    findings = found(sample_facts(), owners=owners)
    assert [finding.level for finding in findings] == [Level.WARN, Level.WARN]
    golden.check(findings[0].message, "w1", "MachineSet/old")
    golden.check(findings[1].message)


def test_a_node_whose_kubelet_would_be_too_old_blocks_without_a_waiver() -> None:
    """Also with a MachineDeployment that never replaces its Machines."""
    old = {"w1": {"kubelet": Version.parse("v1.31.9")}}
    deployments = (deployment(strategy="OnDelete"),)
    findings = found(sample_facts(nodes=old), deployments=deployments, owners={"w1": owner()})
    (finding,) = [finding for finding in findings if finding.level is Level.BLOCKER]
    assert not finding.waivable
    assert finding.node == "w1"
    assert "4 minor versions behind" in finding.message
    assert found(sample_facts(nodes=old), deployments=(deployment(),), owners={"w1": owner()}) == []


def test_a_control_plane_that_cluster_api_manages_blocks() -> None:
    owners = {"cp2": owner(machine="fleet/cp-2", owner="KubeadmControlPlane/prod", here=False, deployment="")}
    (finding,) = found(sample_facts(), "managed-control-plane", owners=owners)
    assert (finding.level, finding.node) == (Level.BLOCKER, "cp2")
    golden.check(finding.fix, "KubeadmControlPlane/prod")
    assert CHECKS["managed-control-plane"].mandatory


def test_a_control_plane_machine_without_a_controller_is_reported() -> None:
    owners = {"cp1": owner(owner="none", deployment="")}
    (finding,) = found(sample_facts(), "managed-control-plane", owners=owners)
    assert finding.level is Level.WARN
