"""Upgrades and rolls back a single control plane that is unlike the lab's usual one (tests/lab/layouts/rhel.py).

An administrator has also edited the kubelet's files and admin.conf, in forms that their real parsers accept.
"""

import pytest
import yaml

from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.figures import show
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import Operator
from tests.e2e.support.restarts import LEFT, NFT_HOLD, firewalls_that_held, not_serving
from tests.lab.in_cluster_probe import probing_in_cluster
from tests.lab.layouts.rhel import PUBLIC_ADDRESS
from tests.lab.until import until
from tests.lab.versions import Version
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "No request fails in an upgrade or a rollback with firewalld, an address behind NAT, no `time` match in "
        "iptables, and edited kubelet files."
    ),
    "nodes": ["1+1"],
    "versions": "v1.33 to v1.34",
    "has": ["dnf on Debian", "nftables"],
    "alone": True,
}

OLD, NEW = "v1.33.4", "v1.34.3"
EDIT_KUBELET = r"""
set -e
cd /var/lib/kubelet
# the old line stays as a comment, and the last flag has no value
sed -i 'h; s/^/#/; G; s/"$/ --node-labels=edited=flags --register-node"/' kubeadm-flags.env
cat >>config.yaml <<'END'
maxPods : 150
"podPidsLimit": 4000
systemReserved: &same
  cpu: 50m
kubeReserved: *same
evictionHard:
  memory.available: 123Mi

  nodefs.available: 1%
END
sed -i 's/$/\r/' config.yaml
cat >/etc/sysconfig/kubelet <<'END'
# edited
  KUBELET_EXTRA_ARGS = "--feature-gates=KubeletInUserNamespace=true
    --registry-qps=7"
END
systemctl restart kubelet
"""
FLAGS = {"--node-labels=edited=flags", "--register-node", "--registry-qps=7"}
SETTINGS = {
    "maxPods": 150,
    "podPidsLimit": 4000,
    "systemReserved": {"cpu": "50m"},
    "kubeReserved": {"cpu": "50m"},
    "evictionHard": {"memory.available": "123Mi", "nodefs.available": "1%"},
}
# kubectl sorts these before kubeadm's entries
EDIT_ADMIN_CONF = """
set -e
export KUBECONFIG=/etc/kubernetes/admin.conf
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=alice -keyout key -out certificate
kubectl config set-credentials alice --embed-certs --client-certificate certificate --client-key key
kubectl config set-cluster dev --embed-certs --certificate-authority certificate --server https://127.0.0.1:1
kubectl config set-context alice@dev --cluster dev --user alice
"""
RELOAD_DURING_HOLD = f"""
systemd-run sh -c 'until {NFT_HOLD}; do sleep 0.3; done >/dev/null 2>&1; (firewall-cmd --reload; {NFT_HOLD}) >/reloaded'
"""


@pytest.fixture(scope="module")
def lab():
    options = {"version": Version.parse(OLD), "also": (Version.parse(NEW),), "source": OWN_SOURCES}
    with new_cluster("a cluster like RHEL's", 1, 1, layout="rhel", packages="dnf", **options) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def edits(lab):
    lab.run("cp1", EDIT_ADMIN_CONF)
    for node in lab.nodes:
        lab.run(node.name, EDIT_KUBELET)
        path = f"/api/v1/nodes/{node.name}/proxy/configz"
        until("the edited kubelet", 120, lambda path=path: "" if lab.api.ask("GET", path)[0] == 200 else "no answer")
    lab.wait_settled()
    return edits_in_effect(lab)


def edits_in_effect(lab):
    """What the running kubelets use, and what was added to admin.conf."""
    admin = yaml.safe_load(lab.run("cp1", "cat /etc/kubernetes/admin.conf").out)
    entries = [entry for kind in ("users", "clusters", "contexts") for entry in admin[kind]]
    found = {"admin.conf": [entry for entry in entries if entry["name"] in {"alice", "dev", "alice@dev"}]}
    for node in lab.nodes:
        config = lab.api.get(f"/api/v1/nodes/{node.name}/proxy/configz")["kubeletconfig"]
        words = lab.run(node.name, "tr '\\0' ' ' </proc/$(systemctl show kubelet -p MainPID --value)/cmdline").out
        found[node.name] = {
            "settings": {name: config.get(name) for name in SETTINGS},
            "flags": FLAGS & {word.removesuffix("=true") for word in words.split()},
            "sysconfig": lab.run(node.name, "cat /etc/sysconfig/kubelet").out,
        }
    return found


def apply_unnoticed(lab, operator, plan, version):
    """The probe on cp1 is like a pod in the host's network."""
    with probing_in_cluster(lab, every=0.5) as worker, probing_in_cluster(lab, "cp1", every=1) as local:
        output = operator.run("apply", str(plan), "--yes", "--verbose").stderr
    show(f"to {version}: w1: {worker.availability()}; cp1: {local.availability()}")
    assert worker.availability().failures == local.availability().failures == []
    assert worker.availability().delayed
    assert local.availability().delayed
    assert firewalls_that_held(output) == {"nft"}
    assert not_serving(lab, version) == ""
    assert set(kubelet_versions(lab).values()) == {version}
    assert lab.run("cp1", f"{LEFT}; {NFT_HOLD}", check=False).out == ""
    kubelet = lab.run("cp1", "journalctl --unit kubelet --grep 'dial tcp'").out
    assert lines_with(kubelet, f"{PUBLIC_ADDRESS}:6443", "connection refused")
    assert not lines_with(kubelet, f"{PUBLIC_ADDRESS}:6443", "i/o timeout"), "the kubelet was held"


def test_the_cluster_has_its_traits(lab, edits):
    assert lab.run("cp1", "iptables -m time --help", check=False).code
    assert PUBLIC_ADDRESS not in lab.run("cp1", "ip address").out
    assert f"https://{PUBLIC_ADDRESS}:6443" in lab.run("cp1", "cat /etc/kubernetes/kubelet.conf").out
    assert len(edits["admin.conf"]) == 3
    for node in lab.nodes:
        lab.run(node.name, "rpm -q kubelet && nft list table inet firewalld && nft list table ip kube-proxy")
        assert (edits[node.name]["settings"], edits[node.name]["flags"]) == (SETTINGS, FLAGS)


def test_no_request_fails_in_an_upgrade_although_firewalld_is_reloaded(lab, edits, tmp_path):
    operator = Operator(lab, tmp_path / "state")
    plan = operator.plan(tmp_path / "p.yaml")
    lab.run("cp1", RELOAD_DURING_HOLD)
    apply_unnoticed(lab, operator, plan, NEW)
    reloaded = lab.run("cp1", "cat /reloaded").out
    show(f"firewall-cmd --reload during the hold, and the rules afterwards:\n{reloaded}")
    assert reloaded.startswith("success\ntable inet upgrade-cp-hold")
    assert edits_in_effect(lab) == edits
    show(f"every edit is in effect at {NEW}")


def test_no_request_fails_in_the_rollback(lab, edits, tmp_path):
    operator = Operator(lab, tmp_path / "state")
    plan = tmp_path / "rollback.yaml"
    plan.write_text(operator.run("rollback").stdout)
    apply_unnoticed(lab, operator, plan, OLD)
    assert edits_in_effect(lab) == edits
    show(f"every edit is in effect at {OLD}")
