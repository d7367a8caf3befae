"""Which required webhooks a drain would take down, in simulated clusters."""

import pytest

from kubectl_upgrade.simulation.resources.api_paths import NAMESPACES
from tests.support import harm
from tests.support.drains import small
from tests.support.health_gate import pods_of
from tests.support.webhooks import add_policy_engine
from tests.support.workloads import findings_in, pinned

CHECK = "drained-webhooks"
CONDITIONS = [{"name": "not-admins", "expression": "!('admins' in request.userInfo.groups)"}]


def cluster(workers):
    operator = small(workers)
    harm.deploy(operator.model, "cart", "w1")
    return operator


async def results(operator):
    return [line.partition(":")[0] for line in findings_in(await operator.plan(), CHECK)]


def rule(resource, **fields):
    return {"rules": [{"apiGroups": [""], "operations": ["*"], "resources": [resource], **fields}]}


@pytest.mark.repeated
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
