"""A trial passes without its audit and authorization webhooks, and still validates their settings."""

import pytest
import yaml

from tests.node.real_control_plane import FROM, KEEP, SETTINGS, TO, control_plane
from tests.support.output import lines_with

KUBECONFIG, POLICY, AUTHORIZERS = (f"{SETTINGS}/{name}" for name in ("hook.conf", "audit.yaml", "authorizers.yaml"))
AUDIT = {"audit-policy-file": POLICY, "audit-webhook-config-file": KUBECONFIG, "audit-webhook-mode": "blocking-strict"}
BY_FILE = {"authorization-config": AUTHORIZERS}
# Without RBAC, only the webhook could allow the components' requests.
BY_FLAGS = {"authorization-mode": "Node,Webhook", "authorization-webhook-config-file": KUBECONFIG}


def authorizers(**changes):
    webhook = {
        "timeout": "2s",
        "failurePolicy": "Deny",
        "subjectAccessReviewVersion": "v1",
        "matchConditionSubjectAccessReviewVersion": "v1",
        "connectionInfo": {"type": "KubeConfigFile", "kubeConfigFile": KUBECONFIG},
    }
    chain = [{"type": "Webhook", "name": "guard", "webhook": webhook | changes}, {"type": "RBAC", "name": "rbac"}]
    return {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthorizationConfiguration", "authorizers": chain}


FILES = {
    KUBECONFIG: {
        "current-context": "hook",
        "contexts": [{"name": "hook", "context": {"cluster": "hook"}}],
        "clusters": [{"name": "hook", "cluster": {"server": "https://127.0.0.1:9443"}}],
    },
    POLICY: {"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "Metadata"}]},
    AUTHORIZERS: authorizers(),
}


@pytest.fixture(scope="module")
def running(overlays):
    with control_plane(overlays, "webhooks") as cluster:
        yield cluster


@pytest.fixture
def cluster(running):
    for path, content in FILES.items():
        running.node.write(path, yaml.safe_dump(content))
    yield running
    running.write_manifest({})


@pytest.mark.parametrize("flags", [AUDIT | BY_FILE, BY_FLAGS], ids=["audit and file", "flags"])
def test_the_trial_passes(cluster, flags):
    cluster.configure(flags)
    done = cluster.trial()
    assert (done.code, bool(lines_with(done.text, "Tried: ", TO))) == (0, True), done.text


@pytest.mark.parametrize(
    ("flags", "files", "named"),
    [
        (AUDIT | {"audit-webhook-mode": "eager"}, {}, "eager"),
        (AUDIT, {KUBECONFIG: {"clusters": 7}}, KUBECONFIG),
        (BY_FILE, {AUTHORIZERS: authorizers(matchConditions=[{"expression": "request.colour"}])}, "colour"),
        (BY_FLAGS | {"authorization-webhook-version": "v7"}, {}, "v7"),
        ({"watch-cache-sizes": "pods=100"}, {}, "pods=100"),
    ],
    ids=["audit flag", "kubeconfig", "match condition", "authorization flag", "watch cache"],
)
def test_a_faulty_setting_that_the_trial_omits_stops_the_run(cluster, flags, files, named):
    cluster.configure(flags)
    for path, content in files.items():
        cluster.node.write(path, yaml.safe_dump(content))
    done = cluster.trial()
    assert (done.code, bool(lines_with(done.text, "Failed: ", named))) == (1, True), done.text


@pytest.mark.before_release
def test_the_trial_of_a_rollback_passes(cluster):
    cluster.write_manifest(AUDIT | BY_FILE)
    assert cluster.act("backup-etcd", TO).code == 0
    done = cluster.act("try-control-plane", FROM, f"01234567-{TO}")
    assert (done.code, bool(lines_with(done.text, "Tried: ", FROM))) == (0, True), done.text


def test_the_copy_of_the_forecast_serves_its_client(cluster):
    cluster.configure(AUDIT | BY_FILE)
    pipes = f"{KEEP}/pipes"
    cluster.node.write(
        "/client",
        f"""until [ -e {pipes}/in ]; do sleep 0.2; done
        echo 'GET /api/v1/pods?labelSelector=app' >{pipes}/in; gzip -d <{pipes}/out >/reply
        printf PASS >{pipes}/in; cat {pipes}/out""",
    )
    cluster.node.must("sh /client >/dev/null 2>&1 &")
    done = cluster.act("forecast-drains", TO)
    assert (done.code, bool(lines_with(done.text, "Tried: ", TO))) == (0, True), done.text
    assert "HTTP 200" in cluster.node.file("/reply").read_text()
