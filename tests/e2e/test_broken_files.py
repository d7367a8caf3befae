"""Files that a running API server does not read again are damaged. No step may then stop it."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
import yaml

from tests.e2e.support.actions import edit_config_map
from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.disturbed_maintenance import MOUNTED
from tests.e2e.support.figures import show
from tests.e2e.support.nodes import kubelet_version
from tests.e2e.support.operator import Operator
from tests.lab.maintenance import booting_again
from tests.lab.probe import LIGHT
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "A damaged audit policy, CA or private key stops an upgrade or a reboot while the only API server still "
        "serves. After the repair, the same plan finishes."
    ),
    "nodes": ["1+0"],
    "versions": "v1.33 to v1.34",
    "alone": True,
}

# All are in directories that kubeadm mounts anyway.
POLICY = "/etc/kubernetes/pki/audit-policy.yaml"
OIDC_CA = "/usr/local/share/ca-certificates/oidc.crt"
KEY = "/etc/kubernetes/pki/apiserver.key"
DAMAGE = {POLICY: f"sed -i s/None/none/ {POLICY}", OIDC_CA: f"echo damaged >{OIDC_CA}", KEY: f"sed -i 2d {KEY}"}
FLAGS = {
    "audit-policy-file": POLICY,
    "audit-log-path": "-",
    "oidc-issuer-url": "https://127.0.0.1:5556",
    "oidc-client-id": "kubernetes",
    "oidc-ca-file": OIDC_CA,
}
# The processes of a trial have another network namespace.
PROCESSES = "pgrep --ns 1 --nslist net -x 'etcd|kube-apiserver'"


def configure_apiserver(lab):
    def change(cluster):
        server = cluster["apiServer"] = cluster.get("apiServer") or {}
        server.setdefault("extraArgs", []).extend({"name": name, "value": value} for name, value in FLAGS.items())
        policy = {"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "None"}]}
        endpoint = {"advertiseAddress": lab.spec.node("cp1").address}
        init = {"apiVersion": cluster["apiVersion"], "kind": "InitConfiguration", "localAPIEndpoint": endpoint}
        for path, documents in ((POLICY, [policy]), ("/root/cluster.yaml", [init, cluster])):
            lab.run("cp1", f"cat >{path} <<'END'\n{yaml.safe_dump_all(documents)}END")

    edit_config_map(lab, "kubeadm-config", "ClusterConfiguration", change)
    lab.run("cp1", f"install -D -m 644 /etc/kubernetes/pki/front-proxy-ca.crt {OIDC_CA}")
    # The old API server would wait for its watches for the whole grace period.
    lab.run("cp1", "kubeadm init phase control-plane apiserver --config /root/cluster.yaml && pkill -9 kube-apiserver")
    lab.run("cp1", "until pgrep -f '^kube-apiserver .*--oidc-ca-file'; do sleep 0.5; done")
    lab.wait_ready()
    lab.wait_settled()


@pytest.fixture(scope="module")
def lab():
    # The forecast starts an API server too, so it fails on a key that is damaged after the trial.
    skips = ["the copy of the cluster did not start"]
    with new_cluster("broken files", 1, 0, audit=False, may_skip=skips, **DOWNLOADED_HOP) as cluster:
        configure_apiserver(cluster)
        yield cluster


@contextmanager
def undisturbed(lab, path):
    """The block damages the file, which is repaired afterwards. No request may fail, and no process restart."""
    lab.run("cp1", f"cp -a {path} /root/sound")
    processes = lab.run("cp1", PROCESSES).out
    with lab.probe(LIGHT) as probe:
        yield
    lab.run("cp1", f"cat /root/sound >{path}")
    for report in (probe.read, probe.write):
        show(f"{path}: {report.failures} of {report.requests} {report.kind}s failed {report.first_failures}")
    assert (probe.read.failures, probe.write.failures) == (0, 0)
    assert len(processes.split()) == 2
    assert lab.run("cp1", PROCESSES).out == processes


def stops(operator, plan, step, path):
    output = operator.run("apply", str(plan), "--yes", "--verbose", code=5).stderr
    error = output.partition("\nerror: ")[2]
    assert step in error
    assert lines_with(error, "kube-apiserver", "does not start", path)
    return output


def is_cordoned(lab):
    return lab.api.get("/api/v1/nodes/cp1")["spec"].get("unschedulable", False)


def test_each_damaged_file_stops_the_upgrade_and_the_same_plan_then_finishes(lab, tmp_path):
    operator = Operator(lab, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml")
    operator.run("prepare", str(plan))
    for path in (POLICY, OIDC_CA):
        with undisturbed(lab, path):
            lab.run("cp1", DAMAGE[path])
            stops(operator, plan, "try-control-plane", path)

    after_trial = f"until [ -e /var/lib/upgrade-cp/keep-*/passed-trial ]; do sleep 0.1; done; {DAMAGE[KEY]}"
    with undisturbed(lab, KEY), ThreadPoolExecutor() as pool:
        pool.submit(lab.run, "cp1", after_trial, limit=900)
        assert "repeating the trial" in stops(operator, plan, "replace-etcd", KEY)
    assert not is_cordoned(lab)

    output = operator.run("apply", str(plan), "--yes", "--verbose").stderr
    assert "repeating the trial" not in output
    assert (kubelet_version(lab.api.get("/api/v1/nodes/cp1")), is_cordoned(lab)) == ("v1.34.3", False)


def test_a_reboot_stops_for_a_damaged_key_but_not_for_rotated_certificates(lab, tmp_path):
    lab.wait_settled()
    operator, plan = Operator(lab, tmp_path / "state"), tmp_path / "p.yaml"
    plan.write_text(operator.run("plan", "--reboot", "always", *MOUNTED, "--waive-until", "2999-12-31").stdout)
    with booting_again(lab) as reboots:
        with undisturbed(lab, KEY):
            lab.run("cp1", DAMAGE[KEY])
            stops(operator, plan, "reboot-node", KEY)
        assert not reboots.count
        lab.run("cp1", f"kubeadm certs renew all && cat /etc/kubernetes/pki/ca.crt >>{OIDC_CA}")
        output = operator.run("apply", str(plan), "--yes", "--verbose").stderr
    assert "the running version starts with these files" in output
    assert (reboots.count, is_cordoned(lab)) == ({"cp1": 1}, False)
