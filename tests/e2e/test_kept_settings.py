"""The hop to v1.32 and its rollback add nothing and remove nothing, although kubeadm replaces the components."""

import json

import pytest

from tests.e2e.support.hops import hop_cluster, hops_to, rolled_back_afterwards, upgrade
from tests.e2e.support.operator import Operator

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "Manual edits and deletions survive when kubeadm replaces the components, and in the rollback.",
    "nodes": ["1+1"],
    "versions": "v1.31 to v1.32",
}

MANIFEST = "/etc/kubernetes/manifests/kube-controller-manager.yaml"
EDIT = (
    r"sed -e 's,^    image: ,    env:\n    - name: SSL_CERT_FILE\n      value: /etc/ssl/own.crt\n&,' "
    rf"-e 's,^    - --leader-elect=true,&\n    - --terminated-pod-gc-threshold=77,' {MANIFEST} >/etc/kubernetes/edited"
    f" && mv /etc/kubernetes/edited {MANIFEST}"
)
KUBECTL = "kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system"
TOLERATION = {"key": "own", "operator": "Exists"}
PATCH = json.dumps([{"op": "add", "path": "/spec/template/spec/tolerations/-", "value": TOLERATION}])
MANAGER = "/proc/$(pgrep -f '^kube-controller-manager')"


@pytest.fixture
def cluster(old, new):
    with hop_cluster(old, new) as lab:
        yield lab


def edit_and_delete(cluster):
    cluster.run("cp1", EDIT)
    cluster.run("cp1", f"{KUBECTL} patch deploy coredns --type json -p '{PATCH}'")
    cluster.run("cp1", f"{KUBECTL} delete ds/kube-proxy cm/kube-proxy service/kube-dns --ignore-not-found")
    cluster.run("cp1", "timeout 120 sh -c 'until pgrep -f \"^kube-controller.*threshold=77\"; do sleep 1; done'")
    # the restarted controller manager may not have done any work yet
    cluster.run("cp1", f"{KUBECTL} rollout status deploy/coredns --timeout 200s", limit=210)
    cluster.wait_settled()


def assert_kept(cluster, version):
    assert cluster.run("cp1", f"{MANAGER}/exe --version").out.split()[1] == str(version)
    running = cluster.run("cp1", f"cat {MANAGER}/cmdline {MANAGER}/environ | tr '\\0' '\\n'").out.split()
    assert {"--terminated-pod-gc-threshold=77", "SSL_CERT_FILE=/etc/ssl/own.crt"} <= set(running)
    objects = cluster.run("cp1", f"{KUBECTL} get ds,cm,service -o name").out
    assert "kube-proxy" not in objects
    assert "kube-dns" not in objects
    coredns = cluster.api.get("/apis/apps/v1/namespaces/kube-system/deployments/coredns")
    assert TOLERATION in coredns["spec"]["template"]["spec"]["tolerations"]


@hops_to(32, 32)
def test_edits_and_deletions_survive_an_upgrade_and_its_rollback(cluster, old, new, tmp_path):
    edit_and_delete(cluster)
    operator = Operator(cluster, tmp_path / "state")
    with rolled_back_afterwards(operator):
        upgrade(operator)
        assert_kept(cluster, new)
    assert_kept(cluster, old)
