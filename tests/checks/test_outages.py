"""Which pods cannot move, and which workloads the drains take down for that reason."""

import pytest

from kubectl_upgrade.decisions.pod_destinations import Destinations
from kubectl_upgrade.facts.nodes import node_object
from kubectl_upgrade.facts.pods.placement import list_volumes
from kubectl_upgrade.facts.pods.read import moving_pod
from kubectl_upgrade.model.names import CORDON_ANNOTATION
from kubectl_upgrade.simulation.resources.api_paths import VOLUMES
from kubectl_upgrade.simulation.world import simulated_world
from tests.support import harm
from tests.support.add_ons import add_pdb
from tests.support.data_apps import HOSTNAME, NETWORK_DISK, DataApp, claim, host_path
from tests.support.drains import options, small
from tests.support.health_gate import pods_of
from tests.support.workloads import add_job, add_stateful_set, findings_in, local_volume, near, pinned, remove_taints


def node(name, labels=None, *, ready="True", annotations=None, **spec):
    status = {"nodeInfo": {"kubeletVersion": "v1.34.1"}, "conditions": [{"type": "Ready", "status": ready}]}
    metadata = {"name": name, "uid": name, "labels": labels, "annotations": annotations}
    return node_object({"metadata": metadata, "spec": spec, "status": status})


def affinity(*terms):
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": list(terms)}}
    return {"affinity": {"nodeAffinity": required}}


def term(key, operator, *values, match="matchExpressions"):
    return {match: [{"key": key, "operator": operator, "values": list(values)}]}


def tolerating(**toleration):
    return {"tolerations": [toleration]}


GPU = {"taints": [{"key": "dedicated", "value": "gpu", "effect": "NoSchedule"}]}
CORDON = {"unschedulable": True, "taints": [{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}]}


@pytest.mark.parametrize(
    ("spec", "other", "moves"),
    [
        ({}, node("w2"), True),
        ({}, node("w2", ready="False"), False),
        ({}, node("w2", **CORDON), False),
        ({}, node("w2", annotations={CORDON_ANNOTATION: "0123abcd"}, **CORDON), True),
        ({}, node("w2", {"kubernetes.io/os": "windows"}), False),
        ({}, node("w2", **GPU), False),
        ({}, node("w2", taints=[{"key": "spot", "effect": "PreferNoSchedule"}]), True),
        (tolerating(key="dedicated", value="gpu"), node("w2", **GPU), True),
        (tolerating(key="dedicated", value="db"), node("w2", **GPU), False),
        (tolerating(key="dedicated", operator="Exists"), node("w2", **GPU), True),
        (tolerating(operator="Exists", effect="NoExecute"), node("w2", **GPU), False),
        (tolerating(operator="Exists"), node("w2", ready="False"), True),  # it starts again on its cordoned node
        ({"nodeSelector": {"disk": "ssd"}}, node("w2", {"disk": "ssd"}), True),
        ({"nodeSelector": {"disk": "ssd"}}, node("w2", {"disk": "hdd"}), False),
        ({"nodeSelector": {"disk": "ssd", "zone": "a"}}, node("w2", {"disk": "ssd"}), False),
        (affinity(term("zone", "In", "a", "b")), node("w2", {"zone": "b"}), True),
        (affinity(term("zone", "In", "a"), term("zone", "In", "b")), node("w2", {"zone": "b"}), True),
        (affinity(term("zone", "NotIn", "b")), node("w2", {"zone": "b"}), False),
        (affinity(term("zone", "NotIn", "b")), node("w2"), True),
        (affinity(term("zone", "Exists")), node("w2"), False),
        (affinity(term("zone", "DoesNotExist")), node("w2", {"zone": "b"}), False),
        (affinity(term("cores", "Gt", "8")), node("w2", {"cores": "16"}), True),
        (affinity(term("cores", "Gt", "8")), node("w2", {"cores": "8"}), False),
        (affinity(term("cores", "Lt", "8")), node("w2", {"cores": "many"}), False),
        (affinity(term("metadata.name", "In", "w1", match="matchFields")), node("w2"), False),
        (affinity(term("metadata.name", "In", "w2", match="matchFields")), node("w2"), True),
        (affinity({}), node("w2"), False),
    ],
)
def test_a_pod_moves_only_to_a_node_that_its_spec_allows(spec, other, moves):
    pod = moving_pod({"metadata": {"namespace": "shop", "name": "db"}, "spec": {"nodeName": "w1", **spec}}, ())
    own = node("w1", {"disk": "ssd", "zone": "a"})
    assert Destinations([own, other], {}).cannot_move(pod) != moves


def created_by(manager, field):
    return {"managedFields": [{"manager": manager, "fieldsV1": {"f:spec": {f"f:{field}": {}}}}]}


@pytest.mark.parametrize(
    ("metadata", "blocks"),
    [
        (created_by("kube-controller-manager", "nodeName"), False),
        (created_by("kube-controller-manager", "volumes"), True),
        (created_by("database-operator", "nodeName"), True),
    ],
    ids=["from the template", "from the scheduler", "from an operator"],
)
async def test_a_node_name_in_the_template_keeps_a_pod_with_its_host_path(metadata, blocks):
    operator = small(workers=2)
    (pod,) = DataApp(operator.model, "Deployment", "db", ["w1"], {"/data": host_path("/srv/db")}).pods
    pod["metadata"] |= metadata
    assert bool(findings_in(await operator.plan(), "local-data")) == blocks


ZONE, OLD_ZONE = "topology.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/zone"


@pytest.mark.parametrize(
    ("of_volume", "of_other_node", "moves"),
    [
        ({ZONE: "a"}, {ZONE: "a"}, True),
        ({ZONE: "a"}, {ZONE: "b"}, False),
        ({ZONE: "a__b"}, {ZONE: "b"}, True),
        ({ZONE: "a"}, {}, True),
        ({ZONE: "a"}, {OLD_ZONE: "a"}, False),
        ({OLD_ZONE: "a"}, {ZONE: "a"}, True),
        ({OLD_ZONE: "a"}, {ZONE: "b"}, False),
    ],
)
async def test_a_pod_stays_in_the_zone_that_the_labels_of_its_volume_name(of_volume, of_other_node, moves):
    model = small(workers=2).model
    (pod,) = DataApp(model, "StatefulSet", "db", ["w1"], {"/data": claim(model, "db", **NETWORK_DISK)}).pods
    model.store.find(VOLUMES, "pv-db")["metadata"]["labels"] = of_volume
    volumes = await list_volumes(simulated_world(model).cluster)
    destinations = Destinations([node("w1", {ZONE: "a"}), node("w2", of_other_node)], volumes)
    assert destinations.cannot_move(moving_pod(pod, ())) != moves


async def warnings(operator, to="v1.35.4"):
    return [entry for entry in (await operator.plan(to, options())).preflight if entry.check == "only-worker"]


async def test_the_advice_for_the_only_worker_removes_the_warning():
    operator = small(workers=1)
    harm.deploy(operator.model, "cart", "w1", "w1")
    (warning,) = await warnings(operator)
    assert warning.node == "w1"
    assert "shop/cart" in warning.message
    assert "coredns" not in warning.message
    assert warning.fix.endswith("kubectl taint nodes cp1 node-role.kubernetes.io/control-plane:NoSchedule-")
    remove_taints(operator.model, "cp1")
    assert not await warnings(operator)


async def test_a_local_volume_keeps_its_pod_on_the_node():
    operator = small(workers=2)
    add_stateful_set(operator.model, "db", "w2", pod=local_volume(operator.model, "data", "w2"))
    (warning,) = await warnings(operator)
    assert warning.node == "w2"
    assert warning.message.endswith(": shop/db")
    assert "add a node" not in warning.fix


@pytest.mark.parametrize(
    ("partner", "key", "is_down"),
    [("db", HOSTNAME, True), ("db", "kubernetes.io/os", False), ("cache", HOSTNAME, False), ("api", HOSTNAME, False)],
    ids=["a pod that cannot move", "a wider topology", "a pod that can move", "itself"],
)
async def test_a_pod_affinity_ties_a_pod_to_the_nodes_of_its_partner(partner, key, is_down):
    operator = small(workers=2)
    add_stateful_set(operator.model, "db", "w2", pod=local_volume(operator.model, "data", "w2"))
    harm.deploy(operator.model, "cache", "w2")
    harm.deploy(operator.model, "api", "w2")
    pods_of(operator.model, "api")[0]["spec"] |= near(partner, key)
    (warning,) = await warnings(operator)
    assert ("shop/api" in warning.message) == is_down


async def test_a_pod_affinity_does_not_protect_a_host_path():
    operator = small(workers=2)
    add_stateful_set(operator.model, "db", "w1", pod=pinned("w1"))
    (pod,) = DataApp(operator.model, "Deployment", "files", ["w1"], {"/data": host_path("/srv/files")}).pods
    pod["spec"] |= near("db")
    assert findings_in(await operator.plan(), "local-data")


async def test_a_volume_that_is_released_or_unreadable_rules_no_node_out():
    operator = small(workers=2)
    add_stateful_set(operator.model, "db", "w2", pod=local_volume(operator.model, "data", "w2"))
    operator.model.denied.add("list persistentvolumes")
    assert not await warnings(operator)
    operator.model.denied.clear()
    operator.model.store.find(VOLUMES, "data")["status"]["phase"] = "Released"
    assert not await warnings(operator)


async def test_jobs_and_nodes_that_are_not_drained_cause_no_warning():
    operator = small(workers=2)
    add_job(operator.model, "report", "w1")["spec"]["template"]["spec"] |= pinned("w1")
    for pod in operator.model.store.pods_on("w1"):
        if pod["metadata"]["name"].startswith("report"):
            pod["spec"] |= pinned("w1")
    assert not await warnings(operator)
    add_stateful_set(operator.model, "db", "w1", pod=pinned("w1"))
    assert await warnings(operator)
    assert not await warnings(operator, "v1.34.9")


@pytest.mark.parametrize(("allowed", "times_out"), [(1, True), (2, False)])
async def test_a_pdb_that_allows_only_some_evictions_is_named(allowed, times_out):
    operator = small(workers=1)
    harm.deploy(operator.model, "cart", "w1", "w1")
    add_pdb(operator.model, "cart", {"k8s-app": "cart"}, maxUnavailable=allowed)
    (warning,) = await warnings(operator)
    assert ("PDB shop/cart allows only some of these evictions" in warning.message) == times_out
