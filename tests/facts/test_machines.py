"""MachineDeployments, their APIs, and which of them belong to this cluster."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any, cast

import pytest

from kubectl_upgrade.facts.machines.membership import objects_of_cluster
from kubectl_upgrade.facts.machines.objects import (
    cluster_object,
    current_set,
    deployment_object,
    go_seconds,
    machine_object,
    rollout,
)
from kubectl_upgrade.facts.machines.progress import read_deployments
from kubectl_upgrade.facts.machines.read import MachineObjects, read_machines
from kubectl_upgrade.facts.machines.trouble import rollout_trouble, trouble
from kubectl_upgrade.model.cluster.machines import MachineObject
from kubectl_upgrade.model.errors import ApiError, NotFoundError
from kubectl_upgrade.world import Cluster, Json
from tests.support import golden
from tests.support.sample_facts import sample_facts

V1BETA2, V1BETA1, V1ALPHA1 = "cluster.x-k8s.io/v1beta2", "cluster.x-k8s.io/v1beta1", "cluster.k8s.io/v1alpha1"


def groups(*apis: str) -> Json:
    listed = [{"name": "apps", "versions": [{"version": "v1"}]}]
    for api in apis:
        name, _, versions = api.partition("/")
        listed.append({"name": name, "versions": [{"version": version} for version in versions.split(",")]})
    return {"groups": listed}


def made(name: str, *, uid: str = "", owner: tuple[str, str] | None = None, **parts: Any) -> Json:
    owners = [{"kind": owner[0], "name": owner[1], "uid": f"uid-{owner[1]}", "controller": True}] if owner else []
    metadata = {"name": name, "namespace": "prod", "uid": uid or f"uid-{name}", "ownerReferences": owners}
    return {"metadata": metadata | parts.pop("metadata", {}), "spec": {}, **parts}


def capi_deployment(**spec: Any) -> Json:
    template = {"spec": {"version": "v1.34.4", "clusterName": "prod"}}
    return made("md-0", spec={"clusterName": "prod", "replicas": 3, "template": template, **spec})


@dataclass
class Api:
    """An API with fixed answers. Any other request fails the test."""

    answers: dict[str, Any]
    requests: list[str] = field(default_factory=list)

    async def get(self, path: str) -> Any:
        return self._answer(path)

    async def list(self, path: str, **_: str) -> Any:
        return self._answer(path)

    async def list_mapped(self, path: str, keep: Callable[[Json], Any], **_: str) -> Any:
        return tuple(one for raw in self._answer(path) if (one := keep(raw)) is not None)

    def _answer(self, path: str) -> Any:
        self.requests.append(path)
        answer = self.answers[path]
        if isinstance(answer, Exception):
            raise answer
        return answer


def read(api: Api) -> MachineObjects:
    return asyncio.run(read_machines(cast("Cluster", api)))


def test_a_cluster_without_machine_apis_costs_one_request() -> None:
    api = Api({"/apis": groups()})
    assert read(api) == MachineObjects()
    assert api.requests == ["/apis"]


def test_the_newest_common_api_version_is_used() -> None:
    at = f"/apis/{V1BETA2}"
    api = Api(
        {
            "/apis": groups("cluster.x-k8s.io/v1beta1,v1beta2"),
            f"{at}/machinedeployments": [capi_deployment()],
            f"{at}/machinesets": [made("md-0-abc", owner=("MachineDeployment", "md-0"))],
            f"{at}/machines": [
                made("m1", owner=("MachineSet", "md-0-abc")),
                made("cp", owner=("KubeadmControlPlane", "prod")),
            ],
            f"{at}/clusters": [made("prod", spec={"paused": True, "topology": {"version": "v1.34.4"}})],
        }
    )
    found = read(api)
    assert [(d.name, d.paused, str(d.version)) for d in found.deployments] == [
        ("md-0", "its Cluster prod/prod", "v1.34.4")
    ]
    assert [(m.owner, m.deployment) for m in found.machines] == [
        ("MachineDeployment/md-0", "uid-md-0"),
        ("KubeadmControlPlane/prod", ""),
    ]
    assert found.unread == ()


def test_forbidden_lists_and_unknown_api_versions_are_reported() -> None:
    at = f"/apis/{V1ALPHA1}"
    refused = ApiError("no", status=403)
    api = Api(
        {
            "/apis": groups("cluster.x-k8s.io/v1alpha4", V1ALPHA1),
            f"{at}/machinedeployments": refused,
            f"{at}/machinesets": NotFoundError("none", status=404),
            f"{at}/machines": [],
        }
    )
    golden.check([line.partition(":")[0] for line in read(api).unread], "cluster.x-k8s.io", "v1alpha4", "v1beta2")
    away = read(Api({"/apis": ApiError("boom", status=500)}))
    golden.check(away.unread)


def test_a_machine_deployment_is_parsed() -> None:
    rolling = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%", "maxUnavailable": 0}}
    new = deployment_object(V1BETA2, capi_deployment(rollout={"strategy": rolling}))  # type: ignore[arg-type]
    assert (new.strategy, new.max_surge, new.max_unavailable) == ("RollingUpdate", "25%", "0")
    old = deployment_object(V1BETA1, capi_deployment(strategy={"type": "OnDelete"}))  # type: ignore[arg-type]
    assert old.strategy == "OnDelete"
    paused = {"metadata": {"annotations": {"cluster.x-k8s.io/paused": "true"}}}
    assert deployment_object(V1BETA1, made("x", spec={"template": {}}, **paused)).paused  # type: ignore[arg-type]
    kubelet = {"template": {"spec": {"versions": {"kubelet": "1.34.4"}}}}
    assert str(deployment_object(V1ALPHA1, made("p", spec=kubelet)).version) == "v1.34.4"  # type: ignore[arg-type]
    assert deployment_object(V1ALPHA1, made("p", spec={"template": {}})).version is None  # type: ignore[arg-type]


def test_the_progress_of_a_rollout_is_parsed() -> None:
    counts = {"replicas": 3, "readyReplicas": 3, "availableReplicas": 3, "observedGeneration": 2}
    raw = {"metadata": {"generation": 2}, "spec": {"replicas": 3}, "status": counts | {"upToDateReplicas": 3}}
    assert rollout(raw).done
    assert not rollout(raw | {"status": counts | {"updatedReplicas": 2}}).done
    assert not rollout(raw | {"metadata": {"generation": 3}}).done
    assert not rollout(raw | {"status": counts | {"updatedReplicas": 3, "replicas": 4}}).done
    golden.check(str(rollout({"metadata": {}, "spec": {}})))


def machine(**changes: Any) -> MachineObject:
    standard: dict[str, Any] = {
        "api": V1BETA2,
        "namespace": "prod",
        "name": "m1",
        "uid": "uid-m1",
        "cluster": "prod",
        "owner": "MachineDeployment/md-0",
        "deployment": "uid-md-0",
    }
    return MachineObject(**(standard | changes))


@pytest.mark.parametrize(
    ("proof", "node"),
    [
        ({"node": "w1", "node_uid": "{uid}"}, {}),
        ({"node": "w1", "provider_id": "aws:///i-1"}, {"provider_id": "aws:///i-1"}),
        (
            {"node": "w1"},
            {"annotations": {"cluster.x-k8s.io/machine": "m1", "cluster.x-k8s.io/cluster-namespace": "prod"}},
        ),
        ({}, {"labels": {"machine-controller/owned-by": "uid-m1"}}),
    ],
)
def test_what_proves_that_a_machine_is_a_node_here(proof: dict[str, str], node: dict[str, Any]) -> None:
    nodes = sample_facts(nodes={"w1": node}).nodes
    uid = next(n.uid for n in nodes if n.name == "w1")
    found = machine(**{key: value.replace("{uid}", uid) for key, value in proof.items()})
    deployment = deployment_object(V1BETA2, capi_deployment())  # type: ignore[arg-type]
    machines = objects_of_cluster(MachineObjects(deployments=(deployment,), machines=(found,)), nodes)
    assert [(one.uid, list(one.kubelets)) for one in machines.deployments] == [(deployment.uid, ["w1"])]
    assert machines.owners["w1"].deployment == "uid-md-0"
    assert machines.elsewhere == {}


@pytest.mark.parametrize(
    ("proof", "reason"),
    [
        ({"node": "w1"}, "its Machine m1 refers to a different node named w1"),
        ({"node": "w1", "node_uid": "another"}, "its Machine m1 refers to a different node named w1"),
        (
            {"node": "w1", "node_uid": "another", "provider_id": "aws:///i-1"},
            "its Machine m1 refers to a different node named w1",
        ),
        ({"node": "w9", "provider_id": "aws:///i-1"}, "no Machine of the Cluster prod is a node of this cluster"),
        ({}, "no Machine of the Cluster prod is a node of this cluster"),
    ],
)
def test_a_node_name_alone_proves_nothing(proof: dict[str, str], reason: str) -> None:
    """In a management cluster the objects of other clusters are never touched."""
    nodes = sample_facts(nodes={"w1": {"provider_id": "aws:///i-1" if "node_uid" in proof else ""}}).nodes
    deployment = deployment_object(V1BETA2, capi_deployment())  # type: ignore[arg-type]
    topology = cluster_object(V1BETA2, made("prod", spec={"topology": {"version": "v1.34.4"}}))  # type: ignore[arg-type]
    found = MachineObjects(deployments=(deployment,), clusters=(topology,), machines=(machine(**proof),))
    machines = objects_of_cluster(found, nodes)
    assert (machines.deployments, machines.topologies, machines.owners) == ((), (), {})
    assert machines.elsewhere == {"MachineDeployment prod/md-0": reason}


def test_one_machine_decides_for_its_whole_cluster() -> None:
    """A MachineDeployment without replicas has no Machine that could prove it."""
    nodes = sample_facts(nodes={"w1": {"provider_id": "aws:///i-1"}}).nodes
    empty = replace(deployment_object(V1BETA2, capi_deployment()), name="empty", uid="uid-empty")  # type: ignore[arg-type]
    ours = machine(node="w1", provider_id="aws:///i-1")
    assert objects_of_cluster(MachineObjects(deployments=(empty,), machines=(ours,)), nodes).deployments == (empty,)
    theirs = machine(name="m2", uid="uid-m2", node="w2", provider_id="aws:///i-2")
    assert objects_of_cluster(MachineObjects(deployments=(empty,), machines=(ours, theirs)), nodes).deployments == ()


def test_a_node_annotation_names_the_managing_cluster() -> None:
    marks = {
        "cluster.x-k8s.io/machine": "prod-cp-1",
        "cluster.x-k8s.io/cluster-namespace": "fleet",
        "cluster.x-k8s.io/owner-kind": "KubeadmControlPlane",
        "cluster.x-k8s.io/owner-name": "prod-cp",
    }
    nodes = sample_facts(nodes={"cp1": {"annotations": marks}, "w1": {"labels": {"machine-controller/owned-by": "u"}}})
    owners = objects_of_cluster(MachineObjects(), nodes.nodes).owners
    assert (owners["cp1"].owner, owners["cp1"].machine, owners["cp1"].here) == (
        "KubeadmControlPlane/prod-cp",
        "fleet/prod-cp-1",
        False,
    )
    assert not owners["w1"].here


def test_a_node_of_a_machine_pool_has_no_machine() -> None:
    marks = {"cluster.x-k8s.io/owner-kind": "MachinePool", "cluster.x-k8s.io/owner-name": "pool"}
    nodes = sample_facts(nodes={"w1": {"annotations": marks}}).nodes
    owner = objects_of_cluster(MachineObjects(), nodes).owners["w1"]
    assert (owner.owner, owner.here) == ("MachinePool/pool", False)


def test_a_machine_in_two_apis_is_read() -> None:
    raw = made("m1", owner=("MachineSet", "s"), spec={"clusterName": "prod", "providerID": "p"})
    found, owner = machine_object(V1BETA2, raw | {"status": {"nodeRef": {"name": "w1"}}})  # type: ignore[arg-type]
    assert (found.node, found.node_uid, found.provider_id, found.cluster) == ("w1", "", "p", "prod")
    assert owner is not None
    assert owner["name"] == "s"


def condition(kind: str, status: str, reason: str = "", message: str = "") -> Json:
    return {"type": kind, "status": status, "reason": reason, "message": message}


@pytest.mark.parametrize(
    ("status", "metadata", "expected"),
    [
        ({"nodeRef": {"name": "w1"}, "conditions": [condition("Ready", "True")]}, {}, ""),
        (
            {
                "conditions": [
                    condition("Ready", "False", "NotReady", "* all"),
                    condition("BootstrapConfigReady", "False", "NotReady", "no token"),
                ]
            },
            {},
            "BootstrapConfigReady",
        ),
        (
            {"conditions": [condition("Ready", "False", "NotReady", "* NodeHealthy:\n  * waits")]},
            {},
            "Ready False (NotReady): * NodeHealthy: * waits",
        ),
        (
            {"errorReason": "InvalidConfiguration", "errorMessage": "no flavor m9"},
            {},
            "m9",
        ),
        (
            {"failureReason": "CreateError", "failureMessage": "quota", "nodeRef": {"name": "w"}},
            {},
            "failureReason CreateError: quota",
        ),
        (
            {"deprecated": {"v1beta1": {"failureMessage": "quota"}}, "nodeRef": {"name": "w"}},
            {},
            "failureReason none: quota",
        ),
        ({"phase": "Pending"}, {}, "Pending"),
        (
            {"conditions": [condition("Deleting", "True", "DrainingNode", "* Pod shop/db-0: cannot evict")]},
            {"deletionTimestamp": "2026-01-01T00:00:00Z"},
            "shop/db-0",
        ),
        (
            {
                "conditions": [
                    condition("DrainingSucceeded", "False", "DrainingFailed", "pdb"),
                    condition("Ready", "False"),
                ]
            },
            {"deletionTimestamp": "2026-01-01T00:00:00Z"},
            "2026-01-01",
        ),
    ],
)
def test_a_machine_that_is_not_ready_says_why(status: Json, metadata: Json, expected: str) -> None:
    golden.check(trouble({"metadata": metadata, "status": status}), expected)


async def explained(machines: Any, sets: Any, events: Any = (), api: Any = V1ALPHA1, **parts: Any) -> list[str]:
    at = f"/apis/{api}/namespaces/prod"
    cluster: Any = Api(
        {f"{at}/machines": machines, f"{at}/machinesets": sets, "/api/v1/namespaces/prod/events": events}
    )
    (group,) = await read_deployments(cluster, api, [made("pool", **parts)], ())
    return (await rollout_trouble(cluster, group)).splitlines()


async def test_a_rollout_without_progress_says_why() -> None:
    """Only the rollout's own Machines count, each with its last warning. MachineSets add what no Machine can say."""
    machines = [made("m1", owner=("MachineSet", "s")), made("m2", owner=("MachineSet", "other"))]
    sets = [made("s", owner=("MachineDeployment", "pool"), status={"errorMessage": "selector", "errorReason": "Bad"})]
    events = [
        {"reason": reason, "message": message, "lastTimestamp": f"2026-01-0{day}", "involvedObject": {"uid": "uid-m1"}}
        for day, reason, message in (
            (2, "FailedCreate", "quota\n exceeded"),
            (1, "Old", "x"),
            (3, "Conflict", "Operation cannot be fulfilled"),
        )
    ]
    golden.check(await explained(machines, sets, events), "prod/m1", "FailedCreate", "MachineSet")


async def test_only_the_first_troubles_of_a_rollout_are_shown() -> None:
    """These Machines have outlived their MachineSet."""
    *shown, last = await explained([made(f"m{number}", owner=("MachineSet", "pool-5d4f")) for number in range(10)], [])
    assert (len(shown), last) == (8, "  and 2 more")


async def test_a_rollout_that_no_controller_has_seen_is_explained() -> None:
    lines = await explained([], ApiError("no", status=403), api=V1BETA2, metadata={"generation": 2})
    golden.check(lines, "capi-system")


async def test_a_failed_list_does_not_look_like_a_finished_rollout() -> None:
    with pytest.raises(ApiError):
        await explained(ApiError("timeout", status=500), [])


def test_after_a_forced_rollout_only_the_newest_machine_set_is_current() -> None:
    deployment = capi_deployment()
    sets = [
        made(
            number,
            owner=("MachineDeployment", "md-0"),
            spec=deployment["spec"],
            metadata={"annotations": {"machinedeployment.clusters.x-k8s.io/revision": number}},
        )
        for number in ("9", "10")
    ]
    assert current_set(deployment, sets) == "uid-10"
    assert current_set(capi_deployment(template={"spec": {"version": "v1.35.4"}}), sets) == ""


@pytest.mark.parametrize(("text", "seconds"), [("1h30m0s", 5400), ("0", 0), ("1.5m", 90), ("", None), ("$(T)", None)])
def test_go_durations(text: str, seconds: float | None) -> None:
    assert go_seconds(text) == seconds
