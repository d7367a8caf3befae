"""The health gate on real clusters: a CNI that stops working on upgraded workers, a rollout, and a single node."""

import shlex
from pathlib import Path

import pytest

from bench.upgrade import workload
from kubectl_upgrade.model.names import BASELINE_PATH, LOCK_PATH
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.deployments import await_available, create_deployment, ready_replicas
from tests.e2e.support.disturbed_upgrade import assert_upgraded
from tests.e2e.support.least_rights import administrator_grants
from tests.e2e.support.operator import WAIVER, Operator, edit
from tests.lab.api import MERGE
from tests.lab.lab import Lab
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "The health gate protects the last replica when the CNI breaks on upgraded workers, and lets a single node "
        "finish."
    ),
    "nodes": ["1+2", "1+0"],
    "versions": "v1.36 to v1.37",
}

BRIDGE = "/usr/lib/cni/bridge"


def hook_that_breaks_the_cni(lab: Lab, directory: Path) -> Path:
    directory.mkdir(mode=0o700)
    ssh = shlex.join(map(str, lab.ssh.argv("w1", user="root")))
    hook = directory / "after-drain"
    hook.write_text(f'#!/bin/sh\n[ "$UPGRADE_CP_NODE" != w1 ] || {ssh} mv {BRIDGE} {BRIDGE}.off\n')
    hook.chmod(0o700)
    return directory


def without_test_pods(document) -> None:
    """Delete the step try-pod, so that only the engine's own guards can notice the fault."""
    for stage in document["hops"][0]["stages"]:
        stage["steps"] = [step for step in stage["steps"] if step["do"] != "try-pod"]


def test_a_broken_cni_stops_the_run_while_the_workload_still_serves(tmp_path: Path) -> None:
    with new_cluster("the health gate", 1, 2) as lab:
        create_deployment(lab, "shop", 4)
        await_available(lab, "shop")
        create_deployment(lab, "canary", 1, strategy={"type": "Recreate"})
        await_available(lab, "canary")
        operator = administrator_grants(lab, tmp_path / "state")
        hooks = ("--hooks", str(hook_that_breaks_the_cni(lab, tmp_path / "hooks")))
        plan = edit(operator.plan(tmp_path / "p.yaml", *WAIVER, *hooks, "--drain-timeout", "45s"), without_test_pods)
        apply = ("apply", str(plan), "--yes", *hooks)

        stopped = operator.run(*apply, code=5).stderr
        assert lines_with(stopped, "last Ready replica", "default/shop"), stopped
        assert " on w1: ContainerCreating" in stopped
        assert lines_with(stopped, "last warning", "default/shop", "on w1", "FailedCreatePodSandBox"), stopped
        assert "lack the permission" not in stopped
        assert ready_replicas(lab, "shop") == 1

        # a colleague without the journal meets the same baseline, and a team deploys an image that does not exist
        broken = {"spec": {"template": {"spec": {"containers": [{"name": "pause", "image": "registry.k8s.io/no:1"}]}}}}
        lab.api.must("PATCH", f"{workload.DEPLOYMENTS}/canary", broken, MERGE)
        colleague = Operator(lab, tmp_path / "colleague", user=operator.user, login=operator.login)
        run = lab.api.get(LOCK_PATH)["metadata"]["annotations"]["upgrade-cp/run"]
        stopped = colleague.run(*apply, "--take-over", run, code=5).stderr
        assert lines_with(stopped, "next node", "not recovered"), stopped
        assert lines_with(stopped, "default/shop", "1 of 4"), stopped
        assert 'failed to find plugin "bridge"' in stopped
        assert "default/canary" not in stopped.partition("error: ")[2]
        assert ready_replicas(lab, "shop") == 1

        lab.run("w1", f"mv {BRIDGE}.off {BRIDGE}")
        summary, _, error = colleague.run(*apply, code=9).stderr.rpartition("\nerror: ")
        assert summary.splitlines()[-1].startswith("Upgraded 3 nodes")
        assert lines_with(summary, "redeployed", "Deployment default/canary")
        assert "default/canary" in error
        assert "default/shop" not in error
        assert ready_replicas(lab, "shop") == 4
        assert lab.api.ask("GET", BASELINE_PATH)[0] == 404
        assert_upgraded(lab, installed_bundle=True)


def test_a_single_node_is_not_stopped_by_pods_that_wait_for_it(tmp_path: Path) -> None:
    with new_cluster("the health gate", 1, 0) as lab:
        lab.api.must("PATCH", "/api/v1/nodes/cp1", {"spec": {"taints": None}}, MERGE)
        create_deployment(lab, "shop", 3)
        await_available(lab, "shop")
        operator = Operator(lab, tmp_path / "state")
        told = operator.run("apply", str(operator.plan(tmp_path / "p.yaml", *WAIVER)), "--yes").stderr
        assert lines_with(told, "default/shop", "down", "cp1"), told
        assert lines_with(told.splitlines()[-1], "All workloads", "healthy", "3 compared"), told
        assert ready_replicas(lab, "shop") == 3
        assert_upgraded(lab)
