"""Forecasts by a real kube-scheduler, through the node's relay."""

import gzip
from contextlib import closing

import pytest

from kubectl_upgrade.forecast.drains import Drains, DrainStage
from tests.forecast.objects import HOSTNAME, PDBS, PODS, Objects, node, one_per_node, pod
from tests.forecast.real_copy import real_copy
from tests.support.output import lines_with

pytestmark = pytest.mark.root

WORKERS = ("w1", "w2", "w3")


@pytest.fixture(scope="module")
def copy(tmp_path_factory):
    with real_copy(tmp_path_factory.mktemp("copy")) as found:
        yield found


@pytest.fixture
def objects(copy):
    with closing(Objects(copy)) as found:
        found.nodes(*map(node, WORKERS))
        yield found
        for collection in (f"{PODS}?gracePeriodSeconds=0", PDBS, "/api/v1/nodes"):
            found.send("DELETE", collection)


def forecast(copy, *, at_once=1, profiles=(), nodes=WORKERS, **drains):
    """The effects on each workload, without reasons, and the forecast itself."""
    with copy.scheduler(*profiles):
        found = copy.forecast(Drains(stages=[DrainStage(nodes, at_once)], limit_seconds=600, **drains))
    assert (found.incomplete, found.evaluated) == ("", len(nodes))
    effects = {
        workload.name.removeprefix("default/"): [" ".join(filter(None, effect[:3])) for effect in effects]
        for workload, effects in found.workloads.items()
    }
    return effects, "\n".join(found.lines())


def local_volume(objects, name, node_name):
    """A bound claim of a volume on this node; returns the pod's `volumes`."""
    shared = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
    term = {"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node_name]}]}
    volume = {"capacity": {"storage": "1Gi"}, "local": {"path": "/data"}, **shared}
    volume["nodeAffinity"] = {"required": {"nodeSelectorTerms": [term]}}
    objects.send("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": volume})
    metadata = {"name": name, "annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    claim = {"volumeName": name, "resources": {"requests": {"storage": "1Gi"}}, **shared}
    objects.send("POST", "/api/v1/namespaces/default/persistentvolumeclaims", {"metadata": metadata, "spec": claim})
    return [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]


def test_each_workload_gets_its_own_forecast(copy, objects):
    objects.run(pod("pinned", nodeSelector={HOSTNAME: "w2"}), "w2")
    objects.run(pod("local", volumes=local_volume(objects, "local", "w3")), "w3")
    objects.run(pod("named", nodeName="w1"), "w1")
    objects.run(pod("other", schedulerName="volcano"), "w1")
    objects.run(pod("packed", schedulerName="second-profile", nodeSelector={HOSTNAME: "w1"}), "w1")
    spread = [{"maxSkew": 2, "topologyKey": HOSTNAME, "whenUnsatisfiable": "ScheduleAnyway"}]
    spread[0] |= {"labelSelector": {"matchLabels": {"app": "web"}}, "matchLabelKeys": ["pod-template-hash"]}
    for number, name in enumerate(WORKERS):
        objects.run(pod("apart", number, affinity=one_per_node("apart", matchLabelKeys=["pod-template-hash"])), name)
        objects.run(pod("web", number, topologySpreadConstraints=spread), "w1")
    objects.pdb("apart", 3)
    objects.pdb("web", 3)
    bare, job = pod("bare"), pod("job", restartPolicy="Never")
    del bare["metadata"]["ownerReferences"]
    job["metadata"] |= {"finalizers": ["batch.kubernetes.io/job-tracking"]}
    job["metadata"]["ownerReferences"][0] |= {"apiVersion": "batch/v1", "kind": "Job", "name": "job"}
    objects.run(bare, "w1")
    objects.run(job, "w1")
    effects, text = forecast(copy, profiles=("default-scheduler", "second-profile"))
    # its replacement may get a node that is drained later
    assert effects.pop("job")[0] == "interrupted w1"
    assert effects == {
        "pinned": ["down w2 w2"],
        "local": ["down w3 w3"],
        "named": ["restart w1"],
        "other": ["not-judged"],
        "packed": ["down w1 w1"],
        "apart": ["pending w1 w1", "pending w2 w2", "pending w3 w3"],
        "web": [],
        "bare-abc-0": ["deleted w1"],
    }
    assert "2 node(s) didn't match pod anti-affinity rules" in text
    assert "scheduler volcano" in text


OPERATOR = {"apiVersion": "example.org/v1", "kind": "Database", "name": "db", "uid": "1", "controller": True}


def test_a_pod_that_its_operator_has_to_release_is_not_reported_as_unaffected(copy, objects):
    """CloudNativePG protects its primary like this, and switches over when that node is cordoned."""
    for name, max_unavailable in {"primary": 0, "standby": 1}.items():
        for number, place in enumerate(("w1", "w2")):
            objects.run(pod(name, number, cpu="1m"), place)
        objects.pdb(name, 2, max_unavailable, ownerReferences=[OPERATOR])
    effects, text = forecast(copy, nodes=("w1",))
    assert effects == {"primary": ["not-judged w1"], "standby": []}
    assert lines_with(text, "Database db", "default/primary"), text


def test_a_full_pool_deadlocks_only_where_a_node_has_two_pods_of_one_pdb(copy, objects):
    for name, places in {"stuck": ("w1", "w1", "w2"), "passes": ("w2", "w3"), "managed": ("w3", "w3")}.items():
        for number, place in enumerate(places):
            objects.run(pod(name, number, cpu="1300m" if place == "w3" else "1900m"), place)
    objects.pdb("stuck", 3)
    objects.pdb("passes", 2)
    objects.pdb("managed", 2, ownerReferences=[OPERATOR])
    objects.run(pod("surges", cpu="1m", nodeSelector={HOSTNAME: "w2"}), "w2")
    for number in range(2):
        objects.run(pod("scaled", number, cpu="1m", nodeSelector={HOSTNAME: "w2"}), "w2")
    effects, text = forecast(copy, surge={"default/surges", "default/scaled"})
    assert "deadlock w2" not in effects["scaled"]
    assert effects["stuck"] == ["deadlock w1", "pending w1 w1", "pending w2 w2"]
    assert effects["passes"] == ["pending w2 w2", "pending w3 w3"]
    assert effects["managed"] == ["not-judged w3", "down w3 w3"]
    assert effects["surges"] == ["deadlock w2"]
    assert lines_with(text, "default/stuck", "no further eviction"), text
    assert "2 Insufficient cpu" in text


def test_nodes_of_a_batch_take_turns_for_a_pdb_and_a_surge_leaves_no_gap(copy, objects):
    """If w1 and w2 were cordoned together, the first replacement of `pair` would have no node."""
    objects.send("PATCH", "/api/v1/nodes/w3", {"spec": {"taints": [{"key": "apart", "effect": "NoSchedule"}]}})
    for number, place in enumerate(("w1", "w1", "w2")):
        objects.run(pod("pair", number), place)
    objects.pdb("pair", 3)
    objects.run(pod("single", tolerations=[{"key": "apart"}], nodeSelector={"roomy": "yes"}), "w1")
    objects.run(pod("surges", tolerations=[{"key": "apart"}], nodeSelector={"roomy": "yes"}), "w1")
    for name in ("w1", "w3"):
        objects.send("PATCH", f"/api/v1/nodes/{name}", {"metadata": {"labels": {"roomy": "yes"}}})
    effects, _ = forecast(copy, at_once=2, surge={"default/surges"}, nodes=("w1", "w2"))
    assert effects == {"pair": ["pending w2 w1"], "single": ["restart w1"], "surges": []}


def test_a_preempted_pod_is_followed_too(copy, objects):
    objects.run(pod("urgent", cpu="3", priority=1000), "w1")
    objects.run(pod("patient", cpu="3"), "w2")
    objects.run(pod("equal", cpu="3", priority=1000), "w3")
    effects, _ = forecast(copy, nodes=("w1",))
    assert effects == {"urgent": ["restart w1"], "patient": ["preempted w2", "down w2 w1"]}


@pytest.mark.parametrize(
    "line",
    [
        "GET /api/v1/secrets",
        "GET /api/v1/nodes/w1/proxy/pods",
        "GET /api/v1/nodes/../secrets",
        "GET /api/v1/pods?labelSelector=a&watch=true",
        'GET /api/v1/nodes/w1" {',
        "POST /api/v1/namespaces/default/serviceaccounts/default/token {}",
        "POST /api/v1/namespaces/default/pods @/etc/hostname",
        "GET /api/v1/nodes/w1\noutput = answer",
    ],
)
def test_the_relay_refuses_a_message_with_any_other_request(copy, line):
    with copy.relay():
        reply = copy.ask(f"GET /api/v1/nodes/w1\n{line}\n".encode())
    assert gzip.decompress(reply) == b"a request is not allowed\n"


def test_a_used_copy_is_not_given_to_a_second_client(copy):
    with copy.scheduler(), copy.relay() as relay:
        assert b"default-scheduler" in copy.ask(b"BEGIN\n")
        assert copy.ask(b"BEGIN\n") == b""
        assert relay.wait(30) == 75
        assert copy.ask(b"BEGIN\n") is None


def test_in_an_air_gap_a_workload_that_needs_a_registry_is_not_unaffected(copy, objects):
    for name in WORKERS:
        images = [{"names": ["docker.io/library/imported:1"]}, {"names": ["docker.io/library/eager:1"]}]
        status = {"images": images, "nodeInfo": {"kubeletVersion": "v1.37.3"}}
        objects.send("PATCH", f"/api/v1/nodes/{name}/status", {"status": status})
    for name, policy in (("lonely", "IfNotPresent"), ("imported", "IfNotPresent"), ("eager", "Always")):
        containers = [{"name": "main", "image": f"{name}:1", "imagePullPolicy": policy}]
        for number, node_name in enumerate(("w1", "w2")):
            objects.run(pod(name, number, containers=containers), node_name)
    effects, text = forecast(copy, nodes=("w1",), uploads=True)
    assert effects == {"lonely": ["not-judged"], "imported": [], "eager": ["not-judged"]}
    assert lines_with(text, "lonely:1", "w3")
    assert lines_with(text, "eager:1", "Always")
