"""Container runtimes, and the sockets at which kubeadm looks for them."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks.runtimes.container_runtimes import runtime_findings
from kubectl_upgrade.model.host.configuration import KubeletSettings
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.rules import read_rules
from tests.support.checks import findings_of, with_host
from tests.support.sample_facts import sample_facts

SOCKET = "unix:///run/containerd/containerd.sock"
CRIO = "unix:///var/run/crio/crio.sock"


def using(facts, node, runtime):
    return with_host(facts, node, kubelet_settings=KubeletSettings(differences=(), runtime=runtime))


def with_file(facts, *nodes, there):
    """The facts with or without kubeadm's file on these nodes; with None they do not tell."""
    for node in nodes:
        kubeadm = Unknown("no answer") if there is None else replace(facts.hosts[node].kubeadm, instance_config=there)
        facts = with_host(facts, node, kubeadm=kubeadm)
    return facts


@pytest.mark.parametrize(
    ("version", "target", "file", "stops"),
    [
        ("v1.31.9", "v1.33.9", None, True),
        ("v1.33.9", "v1.34.9", None, True),
        ("v1.33.9", "v1.34.9", False, True),
        ("v1.33.9", "v1.34.9", True, False),
        ("v1.34.4", "v1.34.9", None, False),
        ("v1.34.4", "v1.35.4", False, False),
    ],
)
def test_a_node_without_kubeadms_annotation_blocks(version, target, file, stops):
    unannotated = {"annotations": {}}
    facts = sample_facts(version=version, nodes={"cp1": unannotated, "w1": unannotated})
    facts = with_file(facts, "cp1", "w1", there=file)
    findings = findings_of(facts, "cri-socket", target)
    annotation = f"kubeadm.alpha.kubernetes.io/cri-socket={SOCKET}"
    lines = [f"kubectl annotate node {name} {annotation}" for name in ("cp1", "w1")]
    assert [(finding.level.value, finding.fix) for finding in findings] == [
        ("blocker", line) for line in lines if stops
    ]
    assert len(findings_of(facts, "cri-socket", target, left_out=frozenset({"w1"}))) == stops


@pytest.mark.parametrize("there", [True, False])
def test_a_rollback_annotates_what_a_later_kubeadm_has_left_without(there):
    """Control planes come back without kubeadm."""
    unannotated = {"annotations": {}}
    facts = sample_facts(version="v1.34.4", nodes={"cp1": unannotated, "w1": unannotated})
    findings = findings_of(with_file(facts, "cp1", "w1", there=there), "cri-socket", "v1.33.9", rollback=True)
    assert [finding.node for finding in findings] == ([] if there else ["w1"])


def test_an_annotation_that_names_a_former_runtime_is_reported():
    facts = with_file(sample_facts(), "cp1", there=False)
    (finding,) = findings_of(using(facts, "cp1", CRIO), "cri-socket")
    assert "--overwrite node cp1" in finding.fix
    assert not findings_of(using(facts, "cp1", "unix:///var/run/containerd/containerd.sock"), "cri-socket")


def test_an_annotation_that_kubeadm_ignores_is_not_reported():
    """Since 1.34 kubeadm reads the socket from the kubelet's instance-config.yaml if that exists."""
    facts = with_file(sample_facts(version="v1.36.3"), "cp1", there=True)
    assert not findings_of(using(facts, "cp1", CRIO), "cri-socket", "v1.37.3")


@pytest.mark.parametrize(
    ("target", "runtime", "message"),
    [
        ("v1.35.4", "containerd://1.6.20~ds1", "containerd 1.6.20 works with v1.35; a later minor will need 2.0.0"),
        ("v1.35.4", "containerd://1.7.28", "containerd 1.7.28 works with v1.35; a later minor will need 2.0.0"),
        ("v1.35.4", "containerd://2.0.7", "not a recommended version for v1.35"),
        ("v1.35.4", "containerd://2.1.4", "not a recommended version for v1.35"),
        ("v1.35.4", "containerd://2.1.5", ""),
        ("v1.35.4", "containerd://2.3.0-rc.1", ""),
        ("v1.35.4", "containerd://v2.2.2", ""),
        ("v1.36.3", "containerd://2.2.1", "ctr images mount"),
        ("v1.37.3", "containerd://2.2.5", "not a recommended version for v1.37"),
        ("v1.38.0", "containerd://2.2.5", "not a recommended version for v1.38"),
        ("v1.38.0", "containerd://2.3.0", ""),
        ("v1.38.0", "containerd://1.7.28", "will need 2.0.0"),
        ("v1.35.4", "cri-o://1.35.1", ""),
        ("v1.35.4", "containerd://unknown", "unknown container runtime"),
        ("v1.35.4", "", "unknown container runtime"),
        ("v1.34.9", "containerd://1.6.20~ds1", ""),
    ],
)
def test_an_unsupported_container_runtime_is_reported(target: str, runtime: str, message: str) -> None:
    found = findings_of(sample_facts(nodes={"w1": {"runtime": runtime}}), "container-runtime", target)
    level = "warn" if "://1." in runtime else "info"
    assert [(f.level.value, f.node, message in f.message) for f in found] == ([(level, "w1", True)] if message else [])


@pytest.mark.parametrize("planned", ["", "2.3.8"])
def test_a_rule_can_make_containerd_1_a_blocker(planned: str) -> None:
    text = b'minor: "1.99"\ncgroupV1: refused\ncontainerd: {refused: {below: 2.0.0, source: "https://example.org"}}\n'
    runtimes = {"w1": {"runtime": "containerd://1.7.28"}, "w2": {"runtime": "containerd://2.0.0"}}
    (finding,) = runtime_findings(sample_facts(nodes=runtimes).linux, read_rules(text, "1.99.yaml"), planned)
    assert (finding.level.value, finding.node) == ("blocker", "w1")
    assert "--containerd" in finding.fix
