"""The test pod with real RBAC, admission and kube-scheduler, as the user of the sample roles. There are no kubelets."""

from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from kubectl_upgrade.engine.try_pod.manifest import pod_manifest
from kubectl_upgrade.engine.try_pod.scheduling import NoPodError, PodScheduling, UnschedulableError, delete_test_pods
from kubectl_upgrade.model.errors import ApiError
from kubectl_upgrade.model.names import TEST_POD_NAMESPACE
from kubectl_upgrade.world import RealClock
from tests.forecast.objects import node, pod
from tests.forecast.real_copy import real_copy
from tests.world.real_api import asked, settled

pytestmark = pytest.mark.root

RBAC = Path(__file__).parents[2] / "docs/samples/rbac.yaml"
PODS = f"/api/v1/namespaces/{TEST_POD_NAMESPACE}/pods"
CORDON = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
DEDICATED = {"key": "dedicated", "value": "gpu", "effect": "NoSchedule"}
AGENT = {"key": "node.cilium.io/agent-not-ready", "effect": "NoSchedule"}


def collection_of(obj):
    group = "/api/v1" if obj["apiVersion"] == "v1" else f"/apis/{obj['apiVersion']}"
    namespace = obj["metadata"].get("namespace")
    plural = obj["kind"].lower() + ("es" if obj["kind"].endswith("s") else "s")
    return f"{group}/namespaces/{namespace}/{plural}" if namespace else f"{group}/{plural}"


class Api:
    """Requests as the administrator, and test pods as the user upgrade-cp."""

    def __init__(self, admin):
        self.admin, self.user = admin, replace(admin, as_user="upgrade-cp")

    def create(self, obj):
        return asked(self.admin, lambda cluster: cluster.create(collection_of(obj), obj))

    def add_node(self, name, *taints, max_pods=110):
        obj = {"apiVersion": "v1", "kind": "Node", **node(name), "spec": {"taints": list(taints)}}
        obj["spec"]["unschedulable"] = CORDON in taints
        obj["status"]["allocatable"]["pods"] = str(max_pods)
        obj["status"]["capacity"] = obj["status"]["allocatable"]
        self.create(obj)

    def pods(self):
        return asked(self.admin, lambda cluster: cluster.list(PODS))

    def as_user(self, name, call):
        return asked(
            self.user,
            lambda cluster: call(
                PodScheduling(cluster=cluster, clock=RealClock(), short_run_id="01234567", node=name, progress=print)
            ),
        )

    def schedule(self, name, *tolerated, namespace=TEST_POD_NAMESPACE, seconds=60):
        return self.as_user(name, lambda pods: pods.schedule(manifest(name, tolerated, namespace), seconds))


def manifest(name, tolerated=(), namespace=TEST_POD_NAMESPACE):
    return pod_manifest(
        short_run_id="01234567", node=name, namespace=namespace, image="pause", tolerated=tolerated, lifetime_seconds=60
    )


@pytest.fixture(scope="module")
def running_api(tmp_path_factory):
    # no controller creates ServiceAccounts or removes the not-ready taint of new Nodes
    admission = "--disable-admission-plugins=ServiceAccount,TaintNodesByCondition"
    with real_copy(tmp_path_factory.mktemp("api"), admission) as copy, copy.scheduler():
        api = Api(copy.admin)
        for document in yaml.safe_load_all(RBAC.read_text()):
            api.create(document)
        api.add_node("free")
        settled(lambda: asked(api.user, lambda cluster: cluster.dry_run_create(PODS, manifest("free"))))
        yield api


@pytest.fixture
def api(running_api):
    yield running_api
    warnings = []
    asked(running_api.user, lambda cluster: delete_test_pods(cluster, RealClock(), warnings.append))
    assert (warnings, running_api.pods()) == ([], [])


def test_the_pod_is_placed_on_a_cordoned_node_with_its_old_taints(api):
    api.add_node("cordoned", CORDON, DEDICATED, max_pods=1000)
    assert api.as_user("cordoned", lambda pods: pods.choose_namespace()) == TEST_POD_NAMESPACE
    left_behind, uid = api.schedule("cordoned", DEDICATED), api.schedule("cordoned", DEDICATED)
    assert [(one["metadata"]["uid"], one["spec"]["nodeName"]) for one in api.pods()] == [(uid, "cordoned")]
    assert uid != left_behind
    api.as_user("cordoned", lambda pods: pods.delete(TEST_POD_NAMESPACE))
    assert api.pods() == []


@pytest.mark.parametrize(
    ("name", "taints", "max_pods", "message"),
    [("tainted", (AGENT,), 110, "untolerated taint"), ("no-pods", (), 0, "Too many pods")],
)
def test_the_scheduler_says_why_a_node_takes_no_pods(api, name, taints, max_pods, message):
    api.add_node(name, CORDON, *taints, max_pods=max_pods)

    def reported():
        with pytest.raises(UnschedulableError) as caught:
            api.schedule(name, seconds=2)
        assert message in str(caught.value)

    settled(reported, 60)


def test_a_pod_of_lower_priority_on_a_full_node_is_not_preempted(api):
    api.add_node("full", max_pods=1)
    api.create(
        {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "low"}, "value": -1}
    )
    spare = {"apiVersion": "v1", "kind": "Pod", **pod("spare", nodeName="full", priorityClassName="low")}
    spare["metadata"]["namespace"] = "default"
    api.create(spare)
    with pytest.raises(NoPodError, match="maximum number of pods"):
        api.schedule("full")
    assert api.pods() == []


def test_the_user_may_create_neither_privileged_pods_nor_pods_in_kube_system(api):
    with pytest.raises(NoPodError, match="permission to create pods"):
        api.schedule("free", namespace="kube-system")
    privileged = manifest("free")
    privileged["spec"]["hostPID"] = True
    with pytest.raises(ApiError, match="violates PodSecurity"):
        asked(api.user, lambda cluster: cluster.dry_run_create(PODS, privileged))


@pytest.mark.parametrize("kind", ["defaultRequest", "min"])
def test_a_limit_range_adds_no_requests_and_its_refusal_is_named(api, kind):
    metadata = {"name": kind.lower(), "namespace": TEST_POD_NAMESPACE}
    spec = {"limits": [{"type": "Container", kind: {"cpu": "100m"}}]}
    made = api.create({"apiVersion": "v1", "kind": "LimitRange", "metadata": metadata, "spec": spec})

    def refused():
        """Admission notices the LimitRange with a delay."""
        try:
            outcome = api.schedule("free")
        except NoPodError as error:
            outcome = str(error)
        assert "minimum cpu" in outcome

    try:
        if kind == "min":
            settled(refused)
        else:
            api.schedule("free")
            assert api.pods()[0]["spec"]["containers"][0]["resources"]["requests"] == {"cpu": "0", "memory": "0"}
    finally:
        path = f"{collection_of(made)}/{metadata['name']}"
        asked(api.admin, lambda cluster: cluster.delete(path, uid=made["metadata"]["uid"]))
