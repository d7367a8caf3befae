"""What an upgrade does to a single replica behind a Service, and who uses an API that the target removes."""

import json
import subprocess
import threading
import time
from contextlib import contextmanager

import pytest

from bench.upgrade import workload
from bench.upgrade.workload import DEPLOYMENTS
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.deployments import await_available, create_deployment
from tests.e2e.support.figures import figure
from tests.e2e.support.least_rights import RBAC, USER
from tests.e2e.support.operator import TO, WAIVER, Operator, edit
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "`--surge` keeps a single replica available, and the clients of removed APIs are named.",
    "nodes": ["1+2"],
    "versions": "v1.36 to v1.37",
}

SLICES = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"
# 1.37 removes it
OLD_API = "networking.k8s.io/v1beta1"
# `surged` is in the plan's `surge`, `evicted` is the same but deleted there, and `recreated` cannot run twice
APPS = {"surged": {}, "evicted": {}, "recreated": {"strategy": {"type": "Recreate"}}}


@pytest.fixture(scope="module")
def lab():
    with new_cluster("single replicas and removed APIs", 1, 2, load_balancer=True) as cluster:
        kubectl(cluster, "apply", "-f", RBAC)
        yield cluster


def kubectl(lab, *words):
    subprocess.run([lab.place.kubectl, "--kubeconfig", lab.kubeconfig, *words], check=True)


def serve_old_api(lab, *, enabled):
    flag = f"--runtime-config={OLD_API}=true"
    add, remove = rf"s#^\( *\)- kube-apiserver$#&\n\1- {flag}#", rf"\#{flag}#d"
    lab.run("cp1", f"sed '{add if enabled else remove}' {MANIFEST} >/tmp/apiserver && mv /tmp/apiserver {MANIFEST}")

    def missing():
        status, _ = lab.api.ask("GET", f"/apis/{OLD_API}")
        return "" if status == (200 if enabled else 404) else f"{OLD_API} answers {status}"

    until("the restarted API server", 300, missing)
    lab.wait_settled()


def test_removed_apis_names_who_wrote_through_the_old_version(lab, tmp_path):
    operator = Operator(lab, tmp_path / "state", user=USER)

    def findings():
        process = operator.start("check", "--to", TO, "-o", "json", *WAIVER)
        out, _ = process.communicate(timeout=600)
        return [
            one["message"] for one in json.loads(out)["checks"] if one["check"] == "removed-apis" and one["message"]
        ]

    serve_old_api(lab, enabled=True)
    try:
        assert findings() == []
        body = {"metadata": {"name": "extra"}, "spec": {"cidrs": ["10.250.0.0/24"]}}
        lab.api.must("POST", f"/apis/{OLD_API}/servicecidrs?fieldManager=helm", body)
        (message,) = findings()
        print(message)  # noqa: T201
        assert message.startswith(
            f"v1.37 does not serve servicecidrs of {OLD_API}: helm wrote extra with it (last on 2"
        )
        assert message.endswith("it was requested on cp1")
    finally:
        serve_old_api(lab, enabled=False)


def deploy(lab):
    for name, more in APPS.items():
        create_deployment(lab, name, 1, **more)
        service = {"metadata": {"name": name}, "spec": {"selector": {"app": name}, "ports": [{"port": 80}]}}
        lab.api.must("POST", "/api/v1/namespaces/default/services", service)
    # a drain would wait for this forever without --surge
    budget = {
        "metadata": {"name": "surged"},
        "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "surged"}}},
    }
    lab.api.must("POST", workload.BUDGETS, budget)
    for name in APPS:
        await_available(lab, name)


@contextmanager
def seconds_without_endpoint(lab):
    """Polls the EndpointSlices. Yields, for each Service, how long it has had no ready endpoint."""
    gaps, stop = dict.fromkeys(APPS, 0.0), threading.Event()

    def poll():
        last = time.monotonic()
        while not stop.wait(0.1):
            slices = lab.api.get(SLICES)["items"]
            ready = {
                one["metadata"]["labels"]["kubernetes.io/service-name"]
                for one in slices
                if any(endpoint["conditions"].get("ready") for endpoint in one.get("endpoints") or ())
            }
            before, last = last, time.monotonic()
            for name in APPS.keys() - ready:
                gaps[name] += last - before

    thread = threading.Thread(target=poll)
    thread.start()
    try:
        yield gaps
        assert thread.is_alive()
    finally:
        stop.set()
        thread.join()


def test_a_single_replica_keeps_a_ready_endpoint_with_surge_and_has_a_gap_without(lab, tmp_path):
    deploy(lab)
    operator = Operator(lab, tmp_path / "state", user=USER)
    assert "upgrade-cp-surge" in operator.run("plan", "--to", TO, "--surge", code=6).stderr
    kubectl(lab, "create", "clusterrolebinding", "surge", "--clusterrole", "upgrade-cp-surge", "--user", USER)
    plan = operator.plan(tmp_path / "p.yaml", "--surge", "--no-trial", *WAIVER)
    assert lines_with(plan.read_text(), "--surge", "default/recreated", "Recreate")
    edit(plan, lambda document: document["surge"].remove("default/evicted"))
    assert "default/surged" in operator.run("show", str(plan)).stdout

    operator.run("apply", str(plan), "--yes", "--pause-after", "add-ons", code=8)
    with seconds_without_endpoint(lab) as gaps:
        operator.run("apply", str(plan), "--yes")
    for name, seconds in gaps.items():
        figure(f"single-replica-seconds-without-endpoint-{name}", seconds, "s", "reported")
    print(gaps)  # noqa: T201

    assert gaps["surged"] == 0
    assert gaps["evicted"] > 0
    assert gaps["recreated"] > 0
    deployments = {name: lab.api.get(f"{DEPLOYMENTS}/{name}") for name in APPS}
    assert {one["spec"]["replicas"] for one in deployments.values()} == {1}
    assert [name for name, one in deployments.items() if one["metadata"]["generation"] > 1] == ["surged"]
    replica_sets = lab.api.get("/apis/apps/v1/namespaces/default/replicasets?labelSelector=app%3Dsurged")["items"]
    assert sorted(one["spec"]["replicas"] for one in replica_sets) == [0, 1]
