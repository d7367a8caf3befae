"""A drain evicts the server of a required webhook: `plan` finds a deadlock, and a run that meets one has a way out."""

from __future__ import annotations

import pytest

from kubectl_upgrade.model.errors import PreflightError, StepError, UpgradeError
from kubectl_upgrade.planner.options import Options
from kubectl_upgrade.simulation import objects
from kubectl_upgrade.simulation.store import DEPLOYMENTS, NAMESPACES, VALIDATING_WEBHOOKS
from tests.support import golden, harm
from tests.support.drains import small
from tests.support.health_gate import pods_of
from tests.support.operator import assert_upgraded, leftovers
from tests.support.sample_facts import waivers
from tests.support.webhooks import NAME, add_policy_engine, add_webhook, follow
from tests.support.workloads import findings_in, pinned, ready

CHECK = "drained-webhooks"
WAIVED = Options(waivers=waivers(CHECK), availability_probe=False)
CONDITIONS = [{"name": "not-admins", "expression": "!('admins' in request.userInfo.groups)"}]


def cluster(workers):
    operator = small(workers)
    harm.deploy(operator.model, "cart", "w1")
    return operator


async def results(operator, options=None):
    return [line.partition(":")[0] for line in findings_in(await operator.plan(options=options), CHECK)]


def rule(resource, **fields):
    return {"rules": [{"apiGroups": [""], "operations": ["*"], "resources": [resource], **fields}]}


@pytest.mark.parametrize(
    ("workers", "kinds", "nodes", "fields", "expected"),
    [
        (1, "Node", "w1", {}, ["blocker"]),
        (1, "Node", "w1 w1", {}, ["blocker"]),
        (1, "Lease", "w1", {}, ["blocker"]),
        (1, "Lease", "w1", {"spares": ["kube-system"]}, []),
        (1, "Eviction", "w1", {}, ["blocker"]),
        (1, "Eviction", "w1", {"namespaceSelector": {"matchLabels": {"guarded": "yes"}}}, []),
        (1, "Pod", "w1", {"spares": ["policy"]}, []),
        (1, "Pod", "w1 w1", {}, []),
        (1, "Pod", "w1 w1", rule("pods/binding"), ["blocker"]),
        (1, "Pod", "w1", rule("pods", operations=["DELETE"]), []),
        (1, "Node", "w1", rule("nodes/status"), ["blocker"]),
        (1, "Node", "w1", rule("nodes/proxy"), []),
        (1, "Node", "w1", rule("nodes", scope="Namespaced"), []),
        (1, "Node", "w1", rule("nodes", operations=["DELETE"]), []),
        (1, "Node", "w1", {"failurePolicy": "Ignore"}, []),
        (1, "Node", "w1", {"objectSelector": {"matchLabels": {"guarded": "yes"}}}, []),
        (1, "Node", "w1", {"matchConditions": CONDITIONS}, ["warn"]),
        (1, "Node", "w1", {"clientConfig": {"url": "https://policy.example.org"}}, []),
        (2, "Node", "w1", {}, ["warn"]),
        (2, "Pod", "w1", {}, ["blocker"]),
        (2, "Pod", "w1", {"objectSelector": {"matchLabels": {"k8s-app": "cart"}}}, []),
        (2, "Node Pod", "w1 w1", {}, []),
        (2, "Node Pod", "w1 w2", {}, []),
    ],
)
async def test_only_a_certain_deadlock_blocks(workers, kinds, nodes, fields, expected):
    operator = cluster(workers)
    add_policy_engine(operator.model, kinds, *nodes.split(), **fields)
    assert await results(operator) == expected


def affinity(operator, node):
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": operator, "values": [node]}]}
    return {
        "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}
    }


@pytest.mark.parametrize(
    ("workers", "spec", "expected"),
    [
        (2, pinned("w1"), "blocker"),
        (2, affinity("In", "w1"), "blocker"),
        (3, affinity("NotIn", "w2"), "warn"),
        (1, {"tolerations": [{"key": "node-role.kubernetes.io/control-plane"}]}, "warn"),
        (1, {"tolerations": [{"key": "node.kubernetes.io/unschedulable"}]}, "warn"),
    ],
)
async def test_the_spec_of_its_pod_decides_where_a_webhook_can_restart(workers, spec, expected):
    operator = cluster(workers)
    add_policy_engine(operator.model, "Node", "w1")
    pods_of(operator.model, "engine")[0]["spec"] |= spec
    assert await results(operator) == [expected]


@pytest.mark.parametrize(("kind", "expected"), [("DaemonSet", []), ("", ["blocker"])])
async def test_a_daemon_set_stays_and_a_bare_pod_never_returns(kind, expected):
    operator = cluster(2)
    add_policy_engine(operator.model, "Node", "w1")
    metadata = pods_of(operator.model, "engine")[0]["metadata"]
    metadata["ownerReferences"] = [metadata["ownerReferences"][0] | {"kind": kind}] if kind else []
    assert await results(operator) == expected


async def test_missing_permissions_are_reported_and_block_nothing():
    operator = cluster(2)
    exempt = {"matchExpressions": [{"key": "exempt", "operator": "DoesNotExist"}]}
    add_policy_engine(operator.model, "Pod", "w1", namespaceSelector=exempt)
    assert await results(operator) == ["blocker"]
    operator.model.store.find(NAMESPACES, "policy")["metadata"]["labels"] = {"exempt": "yes"}
    assert await results(operator) == []
    operator.model.denied.add("get policy")
    assert await results(operator) == ["warn"]
    operator.model.denied.add("list endpointslices")
    assert await results(operator) == ["info"]


async def test_a_second_replica_resolves_the_blocker_of_a_webhook_for_its_own_pods():
    operator = cluster(2)
    plan = await operator.plan()
    add_policy_engine(operator.model, "Node Pod", "w1")
    with golden.raises(PreflightError, NAME, "policy/engine", "w1"):
        await operator.apply(plan)
    assert operator.model.landed == []
    operator.model.workloads.deployment_changed(scaled(operator.model, 2))
    await operator.world().clock.sleep(10)
    await operator.apply(plan)
    assert_upgraded(operator.model)


def scaled(model, replicas):
    deployment = model.store.find(DEPLOYMENTS, "engine", "policy")
    deployment["spec"]["replicas"] = replicas
    return deployment


async def test_a_run_waits_for_a_webhook_that_restarts_on_another_node():
    operator = cluster(2)
    add_policy_engine(operator.model, "Node Pod Lease Eviction", "w1", spares=["policy"])
    harm.deploy(operator.model, "till", "w1", "w1")
    harm.start_slowly(operator.model, {"engine": 200})
    plan = await operator.plan(options=Options())
    golden.check(findings_in(plan, CHECK), NAME, "warn")
    await operator.apply(plan)
    assert_upgraded(operator.model)
    assert await leftovers(operator.model) == []


async def deadlocked(kinds):
    """Returns the operator, the plan, and the error of `apply`."""
    operator = cluster(1)
    add_policy_engine(operator.model, kinds, "w1")
    add_webhook(operator.model, "labels.example.org", "Node")
    add_webhook(operator.model, "unrelated.example.org", "Secret")
    plan = await operator.plan(options=WAIVED)
    with pytest.raises(UpgradeError) as caught:
        await operator.apply(plan)
    assert (caught.value.exit_code, ready(operator.model, "engine")) == (6, 0)
    assert policies(operator.model) == {"Fail"}
    return operator, plan, caught.value


def policies(model):
    return {one["webhooks"][0]["failurePolicy"] for one in model.store.within(VALIDATING_WEBHOOKS)}


async def assert_recovered(operator, advice):
    await operator.world().clock.sleep(10)
    assert all(map(objects.is_ready, pods_of(operator.model, "engine")))
    follow(operator.model, advice, "Fail")
    assert policies(operator.model) == {"Fail"}
    assert await leftovers(operator.model) == []


@pytest.mark.parametrize("kinds", ["Node", "Node Pod Lease"])
async def test_the_advice_of_apply_finishes_the_upgrade(kinds):
    operator, plan, error = await deadlocked(kinds)
    golden.check(error.fix, NAME, "labels.example.org", "apply")
    assert "unrelated" not in error.fix
    follow(operator.model, error.fix, "Ignore")
    await operator.apply(plan)
    assert_upgraded(operator.model)
    await assert_recovered(operator, error.fix)


@pytest.mark.parametrize("kinds", ["Node", "Node Pod Lease"])
async def test_the_advice_of_abort_ends_the_run(kinds):
    operator, _, _ = await deadlocked(kinds)
    with pytest.raises(UpgradeError) as caught:
        await operator.abort()
    assert caught.value.exit_code == 6
    golden.check_lines(caught.value.fix, "abort")
    follow(operator.model, caught.value.fix, "Ignore")
    await operator.abort()
    await assert_recovered(operator, caught.value.fix)
    assert operator.model.nodes["w1"].kubelet.version == operator.model.nodes["cp1"].kubelet.version


async def test_a_drain_whose_evictions_need_the_webhook_gives_the_same_advice():
    operator = cluster(1)
    add_policy_engine(operator.model, "Eviction", "w1")
    plan = await operator.plan(options=WAIVED)
    with pytest.raises(StepError, match=NAME) as caught:
        await operator.apply(plan)
    follow(operator.model, caught.value.fix, "Ignore")
    await operator.apply(plan)
    assert_upgraded(operator.model)
    await assert_recovered(operator, caught.value.fix)
