"""Clusters of other installers have no false findings, and an upgrade and its rollback change only what they should."""

import re
from dataclasses import dataclass, field

import pytest

from tests.e2e.support.clusters import DOWNLOADED_HOP, OWN_SOURCES, new_cluster
from tests.e2e.support.findings import findings, young_kubelets
from tests.e2e.support.inventory import differences, inventory
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab.api import MERGE
from tests.lab.layouts.base import SYSTEM, SYSTEM_APPS
from tests.lab.layouts.kubeone import EXPERIMENTAL_ETCD_FLAGS
from tests.lab.layouts.kubespray import ETCD_CERTIFICATES
from tests.lab.spec import LAYOUT_PACKAGES
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "The layouts of kubespray and KubeOne, and a cluster without kube-proxy, have no false findings. An upgrade "
        "and its rollback change only what they should. With kubespray's layout, etcd gets no v2 record, the backup "
        "has the API server's credentials for etcd, and a later change to CoreDNS survives the rollback."
    ),
    "nodes": ["1+1"],
    "versions": "v1.33 to v1.34, and v1.36 to v1.37",
    "has": [
        "imitations of kubespray and KubeOne",
        "external etcd",
        "apt",
        "plain binaries",
        "containerd 1.6",
        "containerd 1.7",
    ],
}

SERVICES = "/api/v1/namespaces/default/services"
# Patterns of the inventory's keys. These may differ after an upgrade, and still after its rollback.
LASTING = (
    # renewed certificates
    r"cp1:/etc/kubernetes/(pki|ssl)/(etcd/)?(?!ca\.|front-proxy-ca\.|sa\.)[\w-]+\.(crt|key) content",
    r"cp1:/etc/kubernetes/(admin|super-admin|controller-manager|scheduler)\.conf \.users\[.*\.client-\w+-data",
    # kubeadm's own backups
    r"\w+:/etc/kubernetes/tmp[/ ].*",
    # controllers that are new in the target
    r"serviceaccounts/[\w-]+ \.exists",
    r"(daemonsets|deployments)/[\w-]+ \.annotations\.(deprecated\.daemonset\.template\.generation|.*/revision)",
)
# These differ only until the rollback.
VERSIONS = (
    r"configmaps/kubeadm-config \.data\.ClusterConfiguration\.kubernetesVersion",
    r"(cp1:/etc/kubernetes/manifests/[\w-]+\.yaml|daemonsets/kube-proxy|deployments/coredns) .*\.image",
    r"\w+:/usr/(local/)?bin/kube(adm|let|ctl) content",
    r"\w+:/etc/apt/sources\.list\.d/kubernetes\.list content",
)


@dataclass(frozen=True)
class Expected:
    findings: set[tuple[str, str]]
    """check and result"""
    upgraded: tuple[str, ...] = ()
    """further keys that the upgrade has to change"""
    lasting: tuple[str, ...] = ()
    """further keys that may differ even after the rollback"""
    spec: dict[str, object] = field(default_factory=dict)
    containerd: str = "1.6."


# stacked etcd, apt, and containerd 1 with v1.37
USUAL = {("container-runtime", "warn"), ("quorum", "warn"), ("package-holds", "info")}
EXPECTED = {
    "kubespray": Expected(
        # connections cannot be held with an external etcd
        {
            ("connection-hold", "info"),
            ("kubelet-config-file", "info"),
            ("settings-kept", "info"),
            ("installer", "warn"),
            ("installer", "info"),
            ("etcd-minimum", "warn"),
            ("etcd-minimum", "info"),
            ("container-runtime", "info"),
        },
        # kube-proxy is restarted after its address of the API server has been restored
        (
            r"daemonsets/kube-proxy \.spec\.template\.metadata\.annotations\.kubectl\.kubernetes\.io/restartedAt",
            # kubeadm v1.34 names the ports of probes
            r"cp1:/etc/kubernetes/manifests/[\w-]+\.yaml .*\.(httpGet\.port|ports\[probe-port\]\.\w+)",
        ),
        # kubeadm v1.34 moves the runtime's socket from the Node and a flag to a file, which these kubelets do not read
        lasting=(r"\w+:/var/lib/kubelet/.*", r"nodes/\w+ \.annotations\.kubeadm\.alpha\.kubernetes\.io/cri-socket"),
        # v1.33 is the last with etcd 3.5
        spec=DOWNLOADED_HOP,
    ),
    "no-kube-proxy": Expected({*USUAL, ("settings-kept", "info")}, containerd="1.7."),
    # only the real v1.36 has an etcd that accepts KubeOne's flags
    "kubeone": Expected(
        {
            *USUAL,
            ("etcd-minimum", "info"),
            ("manifests-as-rendered", "info"),
            ("removed-flags", "info"),
            ("settings-kept", "info"),
        },
        tuple(
            rf"{place}\[(--)?{flag}\].*"
            for place in (r"configmaps/kubeadm-config .*\.etcd\.local\.extraArgs", r"cp1:.*/etcd\.yaml .*\.command")
            for flag in (*EXPERIMENTAL_ETCD_FLAGS, "corrupt-check-time", "feature-gates")
        ),
        spec={"source": OWN_SOURCES},
    ),
}


@pytest.fixture(scope="module", params=EXPECTED)
def cluster(request):
    layout = request.param
    options = {"packages": LAYOUT_PACKAGES.get(layout, "apt"), "layout": layout, **EXPECTED[layout].spec}
    with new_cluster(f"the layout {layout}", 1, 1, **options) as lab:
        yield lab


def unexpected(changes, *patterns):
    """The changes that no pattern allows. Nothing may be removed under the patterns of LASTING."""
    return {
        key: (old, new)
        for key, (old, new) in changes.items()
        if not any(re.fullmatch(pattern, key) for pattern in (*patterns, *(() if new is None else LASTING)))
    }


def versions(lab):
    kubelets = set(kubelet_versions(lab).values())
    return {lab.api.get("/version")["gitVersion"], *kubelets}


def settled_inventory(lab):
    """The taint of a cordon stays until the restarted controller manager has become the leader."""

    def tainted():
        return "still tainted" if "unschedulable" in str(lab.api.get("/api/v1/nodes")["items"]) else ""

    until("the taints of cordons to go", 90, tainted)
    return inventory(lab)


def assert_backup_and_report_cover_kubespray(lab, operator):
    saved = lab.run("cp1", "tar --list --file /var/backups/upgrade-cp/*/kubernetes.tar").out.split()
    assert {f"{ETCD_CERTIFICATES[1:]}/{name}.pem" for name in ("ca", "node-cp1", "node-cp1-key")} <= set(saved)
    report = operator.run("report").stdout
    assert all(lines_with(report, f"{name}: kubeadm does not manage") for name in ("etcd", "CoreDNS")), report


def update_coredns(lab):
    """Change it as a run of kubespray after the upgrade would. Returns the new values for the inventory."""
    before = inventory(lab)
    corefile = lab.api.get(f"{SYSTEM}/configmaps/coredns")["data"]["Corefile"]
    assert "cache 30" in corefile
    patch = {"data": {"Corefile": corefile.replace("cache 30", "cache 45")}}
    lab.api.must("PATCH", f"{SYSTEM}/configmaps/coredns", patch, MERGE)
    lab.api.must("PATCH", f"{SYSTEM_APPS}/deployments/coredns", {"spec": {"revisionHistoryLimit": 7}}, MERGE)
    return {key: new for key, (_, new) in differences(before, inventory(lab)).items() if "/coredns " in key}


def assert_etcd_has_no_v2_record(lab):
    """One request to /health then shows that this etcd would have recorded one."""
    check = "if etcdutl check v2store --data-dir /var/lib/etcd >&2; then echo clean; fi"
    done = lab.run("cp1", check)
    assert done.out == "clean\n", done.err
    credentials = "--cacert ca.pem --cert node-cp1.pem --key node-cp1-key.pem"
    lab.run("cp1", f"cd {ETCD_CERTIFICATES} && curl -q --fail --silent {credentials} https://127.0.0.1:2379/health")
    assert lab.run("cp1", check).out == ""


def test_check_has_no_false_findings(cluster, tmp_path):
    until("kubelets have run for a minute", 90, lambda: young_kubelets(cluster))
    found, texts = findings(cluster, tmp_path, code=0)
    assert {(check, result) for check, result, _ in found} == EXPECTED[cluster.spec.layout].findings, texts


def test_a_service_at_the_address_of_kube_dns_blocks_only_where_kubeadm_would_create_that(cluster, tmp_path):
    if cluster.spec.layout == "kubeone":
        pytest.skip("kube-dns exists")
    service = {"metadata": {"name": "tenth"}, "spec": {"clusterIP": "10.101.0.10", "ports": [{"port": 80}]}}
    cluster.api.must("POST", SERVICES, service)
    blocks = cluster.spec.layout == "no-kube-proxy"
    try:
        found, texts = findings(cluster, tmp_path, code=4 if blocks else 0)
    finally:
        cluster.api.must("DELETE", f"{SERVICES}/tenth")
    assert (("settings-kept", "blocker", "") in found) == blocks, texts


def test_an_upgrade_and_its_rollback_change_only_what_they_should(cluster, tmp_path):
    expected = EXPECTED[cluster.spec.layout]
    operator = Operator(cluster, tmp_path / "state")
    old, new = map(str, sorted(cluster.spec.versions))
    is_kubespray = cluster.spec.layout == "kubespray"
    for node in cluster.api.get("/api/v1/nodes")["items"]:
        assert node["status"]["nodeInfo"]["containerRuntimeVersion"].startswith(f"containerd://{expected.containerd}")
    before = inventory(cluster)

    output = operator.run("apply", str(operator.plan(tmp_path / "p.yaml", *WAIVER)), "--yes").stderr
    assert versions(cluster) == {new}
    assert lines_with(output, "All workloads", "healthy"), output
    assert lines_with(output, "installer", new.removeprefix("v")), output
    assert "the kubelet did not report its pods" not in output
    changes = differences(before, settled_inventory(cluster))
    if is_kubespray:
        assert "Save it yourself" not in output
        assert_backup_and_report_cover_kubespray(cluster, operator)
        before |= update_coredns(cluster)

    rollback = tmp_path / "rollback.yaml"
    rollback.write_text(operator.run("rollback", *WAIVER).stdout)
    assert lines_with(operator.run("apply", str(rollback), "--yes").stderr, "All workloads", "healthy")
    assert versions(cluster) == {old}
    remaining = differences(before, settled_inventory(cluster))
    if is_kubespray:
        assert_etcd_has_no_v2_record(cluster)

    after_upgrade = unexpected(changes, *VERSIONS, *expected.upgraded, *expected.lasting)
    after_rollback = unexpected(remaining, *expected.lasting)
    assert not after_upgrade | after_rollback, (
        f"after the upgrade: {after_upgrade}; after the rollback: {after_rollback}"
    )
    assert [pattern for pattern in expected.upgraded if not any(re.fullmatch(pattern, key) for key in changes)] == []
