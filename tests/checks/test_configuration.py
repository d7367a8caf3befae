"""kubeadm's configuration: whether an upgrade can use it, and which settings would be lost."""

from dataclasses import replace
from typing import Any

import pytest

from kubectl_upgrade.checks import run_checks
from kubectl_upgrade.checks.base import CheckContext
from kubectl_upgrade.checks.configuration.config_maps import how_to_disable
from kubectl_upgrade.decisions.kubelet_endpoint import may_use_endpoint
from kubectl_upgrade.facts.kubeadm import kubelet_config
from kubectl_upgrade.facts.kubeadm.cluster_configuration import kubeadm_config
from kubectl_upgrade.model.cluster.endpoint import EndpointSeen
from kubectl_upgrade.model.cluster.kubeadm_config import Broken
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.configuration import ComponentFlags, ConfiguredPaths, KubeletSettings, Rendered
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from tests.support import golden
from tests.support.checks import findings_of, messages_of, results_of, with_add_ons, with_host
from tests.support.sample_facts import sample_facts

KUBELET = KubeletSettings(differences=(), runtime="unix:///run/containerd/containerd.sock")


def test_a_healthy_cluster_has_no_findings():
    facts = sample_facts()
    for node in facts.nodes:
        facts = with_host(facts, node.name, kubelet_settings=KUBELET)
    for node in facts.control_planes:
        facts = with_host(
            facts, node.name, configured_paths=ConfiguredPaths(etcd_data="", missing=()), kubeadm_objects=()
        )
    assert [findings_of(facts, name) for name in ("cri-socket", "configured-paths", "settings-kept")] == [[], [], []]


CONFIGURATION = """\
apiVersion: kubeadm.k8s.io/{version}
apiServer:
  extraVolumes:
  - {{name: audit, hostPath: /etc/kubernetes/audit.yaml, mountPath: /a, pathType: File}}
  - {{name: log, hostPath: /var/log/audit, mountPath: /l, pathType: DirectoryOrCreate}}
etcd:
  external: {{caFile: /etc/ssl/ca.pem, certFile: /etc/ssl/cp1.pem, keyFile: /etc/ssl/cp1-key.pem}}
kubernetesVersion: v1.30.4
proxy: {{disabled: true}}
"""


def test_v1beta3_cannot_disable_kube_proxy():
    """The field is lost when kubeadm 1.31 writes the configuration as v1beta4."""
    old, new = (
        kubeadm_config({"data": {"ClusterConfiguration": CONFIGURATION.format(version=version)}})
        for version in ("v1beta3", "v1beta4")
    )
    assert (old.proxy_disabled, new.proxy_disabled) == (False, True)
    assert new.needed_paths == (
        "/etc/ssl/ca.pem",
        "/etc/ssl/cp1.pem",
        "/etc/ssl/cp1-key.pem",
        "/etc/kubernetes/audit.yaml",
    )
    facts = sample_facts(version="v1.30.4")
    facts = replace(
        facts, kubeadm_config=old, kube_proxy=Unknown("none"), add_ons=replace(facts.add_ons, kube_proxy=None)
    )
    assert not findings_of(facts, "kubeadm-config-maps", "v1.31.14")
    golden.check(how_to_disable(old, "proxy"), "v1.31")


@pytest.mark.parametrize(("version", "blocks"), [("v1.30.4", True), ("v1.31.4", False)])
def test_a_deleted_daemon_set_blocks_where_kubeadm_cannot_skip_it(version, blocks):
    facts = replace(sample_facts(version=version), kube_proxy=Unknown("no DaemonSet", needed=False))
    found = findings_of(facts, "kubeadm-config-maps", "v1.32.9")
    assert [one.fix.endswith("delete cm kube-proxy") for one in found] == [True] * blocks


@pytest.mark.parametrize(
    ("written", "now", "target", "blocks"),
    [
        ("kubeadm.k8s.io/v1beta4", "v1.36.0", "v1.37.1", False),
        ("kubeadm.k8s.io/v1beta3", "v1.36.0", "v1.37.1", True),
        # kubeadm 1.36 writes the configuration in the new version
        ("kubeadm.k8s.io/v1beta3", "v1.35.0", "v1.37.1", False),
        ("kubeadm.k8s.io/v1beta3", "v1.34.4", "v1.35.4", False),
        ("kubeadm.k8s.io/v1beta2", "v1.34.4", "v1.35.4", True),
        ("", "v1.34.4", "v1.35.4", True),
        ("v1", "v1.34.4", "v1.35.4", True),
    ],
)
def test_the_next_kubeadm_reads_its_configuration(
    written: str,
    now: str,
    target: str,
    blocks: bool,  # noqa: FBT001 - a table's column
) -> None:
    facts = sample_facts(version=now)
    facts = replace(facts, kubeadm_config=replace(facts.kubeadm_config, api_version=written))
    assert [line.split(" ")[0] for line in results_of(facts, "kubeadm-config-maps", target)] == ["blocker"] * blocks
    assert "kubeadm-config-maps" not in {
        j.check
        for j in run_checks(facts, CheckContext(Version.parse(target)), {"kubeadm-config-maps"})
        if j.result == "waived"
    }


@pytest.mark.parametrize(
    ("written", "finds"),
    [("", 0), ("staticPodPath: /etc/kubernetes/manifests/\n", 0), ("staticPodPath: /srv/pods\n", 1)],
)
def test_a_static_pod_folder_that_kubeadm_does_not_write_to_blocks(written: str, finds: int) -> None:
    path = kubelet_config.static_pod_path({"data": {"kubelet": f"kind: KubeletConfiguration\n{written}"}})
    found = results_of(replace(sample_facts(), static_pod_path=path), "kubeadm-config-maps")
    assert [line.partition(",")[0] for line in found] == [
        "blocker kubelet-config sets staticPodPath to /srv/pods"
    ] * finds


def test_a_missing_or_broken_kube_proxy_configuration_is_reported() -> None:
    check = "kubeadm-config-maps"
    facts = sample_facts()
    lacks = with_add_ons(facts, kube_proxy=None)
    golden.check(results_of(lacks, check), "warn", "kube-proxy", "ConfigMap")
    replaced = replace(lacks, kube_proxy=Unknown("no DaemonSet"))
    assert results_of(replaced, check) == []
    off = replace(replaced, kubeadm_config=replace(facts.kubeadm_config, proxy_disabled=True))
    assert results_of(off, check) == []
    broken = with_add_ons(facts, kube_proxy=Broken(why="it has no key config.conf"))
    golden.check(results_of(broken, check)[0], "blocker", "ConfigMap", "kube-proxy")
    assert "may not get" in results_of(with_add_ons(facts, kube_proxy=Unknown("may not get it")), check)[0]


def _endpoint(facts: Facts, endpoint: str) -> Facts:
    return replace(facts, kubeadm_config=replace(facts.kubeadm_config, control_plane_endpoint=endpoint))


@pytest.mark.parametrize(
    ("endpoint", "message"),
    [
        ("10.0.0.1:6443", ""),
        ("10.0.0.1", ""),
        ("10.0.0.12:6443", "10.0.0.12:6443 is the address of a single control plane"),
        ("cp3:6443", "cp3:6443 is the address of a single control plane"),
        ("10.0.0.1:0", "10.0.0.1:0 is not a valid host and port"),
        ("k8s.example:6443", "cp1: * admin.conf uses 10.0.0.1:6443 instead of controlPlaneEndpoint k8s.example:6443"),
    ],
)
def test_kubelets_do_not_use_an_endpoint_that_is_one_control_plane(endpoint: str, message: str) -> None:
    facts = _endpoint(sample_facts(), endpoint)
    found = messages_of(facts, "kubelets-via-endpoint")
    before, _, after = message.partition("*")
    assert [before in line and after.strip() in line for line in found] == ([True] if message else [])
    assert may_use_endpoint(facts) == (not message)


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"ready": False, "said": "curl: (7)"}, "is not reachable from this node: curl: (7)"),
        ({"own": True}, ""),
        ({"kubelet": "10.0.0.1:6443"}, ""),
    ],
)
def test_kubelets_do_not_use_an_endpoint_that_a_control_plane_cannot_reach(
    change: dict[str, Any], message: str
) -> None:
    seen = EndpointSeen(kubelet="10.0.0.12:6443", endpoint="10.0.0.1:6443", own=False, ready=True, said="")
    facts = with_host(sample_facts(), "cp2", endpoint=replace(seen, **change))
    found = messages_of(facts, "kubelets-via-endpoint")
    assert [line.startswith("cp2: ") and message in line for line in found] == ([True] if message else [])
    assert may_use_endpoint(facts) == (not message)


def test_an_endpoint_on_every_control_plane_helps_no_kubelet() -> None:
    facts = sample_facts()
    for name in ("cp1", "cp2", "cp3"):
        seen = EndpointSeen(kubelet="a:1", endpoint="10.0.0.1:6443", own=True, ready=True, said="")
        facts = with_host(facts, name, endpoint=seen)
    golden.check(messages_of(facts, "kubelets-via-endpoint")[0])
    assert not may_use_endpoint(facts)


def test_no_finding_where_the_endpoint_is_not_needed() -> None:
    """With one control plane, an external etcd, or kubelets that already use the endpoint."""
    facts = sample_facts()
    through = facts
    for name in ("cp1", "cp2", "cp3"):
        seen = EndpointSeen(kubelet="10.0.0.1:6443", endpoint="10.0.0.1:6443", own=False, ready=True, said="")
        through = with_host(through, name, endpoint=seen)
    outside = replace(facts, kubeadm_config=replace(facts.kubeadm_config, etcd="external"))
    for found in (sample_facts(control_planes=1), outside, through):
        assert messages_of(found, "kubelets-via-endpoint") == []
        assert not may_use_endpoint(found)


def test_an_unknown_endpoint_is_reported() -> None:
    facts = with_host(sample_facts(), "cp3", endpoint=Unknown("no admin.conf"))
    (found,) = messages_of(facts, "kubelets-via-endpoint")
    golden.check(found, "cp3")
    facts = replace(sample_facts(), hosts={**sample_facts().hosts, "cp2": Unknown("timed out")})
    assert messages_of(facts, "kubelets-via-endpoint") == []  # nodes-reachable reports it
    assert not may_use_endpoint(facts)


def test_one_restart_says_why_kubeadm_restarts_each_program() -> None:
    def found(facts: Facts, target: str = "v1.35.4") -> list[str]:
        return messages_of(facts, "one-restart", Version.parse(target), one_restart=True)

    facts, version = sample_facts(), Version.parse("v1.34.4")
    rendered = Rendered(kubeadm=version, cluster=version, manifests=version, differences={})
    for node in facts.control_planes:
        facts = with_host(facts, node.name, rendered=rendered)
    assert found(facts) == []
    local = replace(_seen(facts, "cp2"), kubelet="127.0.0.1:8443")
    golden.check(found(with_host(facts, "cp2", endpoint=local))[0], "cp2", "127.0.0.1:8443")
    gate = ComponentFlags(component="kubeadm", place="kubeadm-config", off=("ControlPlaneKubeletLocalMode",))
    config = replace(facts.kubeadm_config, given=(gate,))
    assert "disables ControlPlaneKubeletLocalMode" in found(replace(facts, kubeadm_config=config))[0]
    assert "before v1.33" in found(facts, "v1.32.13")[0]
    stops = (Version.parse("v1.32.13"),)
    (one_hop,) = messages_of(
        facts, "one-restart", Version.parse("v1.33.9"), one_restart=True, intermediate_versions=stops
    )
    golden.check(one_hop, "v1.32.13", "v1.33")
    assert "kubeadm is missing" in found(with_host(facts, "cp1", rendered=Unknown("kubeadm is missing")))[0]


def _seen(facts: Facts, name: str) -> EndpointSeen:
    host = facts.hosts[name]
    assert isinstance(host, HostFacts)
    assert isinstance(host.endpoint, EndpointSeen)
    return host.endpoint
