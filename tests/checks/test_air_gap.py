"""The checks of a plan with a downloads directory. tests/engine/test_uploads.py runs them on a simulated cluster."""

import json
from base64 import b64encode
from dataclasses import replace

import pytest

from kubectl_upgrade.facts.hosts.kubelet_config import kubelet_config
from kubectl_upgrade.model.host.download_index import DownloadIndex, VerifiedDownloads
from kubectl_upgrade.model.host.packages import PodImage
from kubectl_upgrade.world import FactOutput
from tests.support.checks import findings_of, levels_of, with_host
from tests.support.sample_facts import sample_facts

EMPTY = VerifiedDownloads(digest="", index=DownloadIndex())
POLICY = "imagePullCredentialsVerificationPolicy"


@pytest.mark.parametrize(
    ("runtime", "warns"),
    [
        ("containerd://1.6.20~ds1", True),
        ("containerd://1.6.25", False),
        ("containerd://1.7.9", True),
        ("containerd://2.0.0", False),
        ("cri-o://1.34.1", True),
    ],
)
def test_a_runtime_that_cannot_keep_uploaded_images_warns(runtime, warns):
    nodes = {"cp1": {"runtime": "containerd://2.2.1"}, "w1": {"runtime": runtime}}
    facts = replace(sample_facts(control_planes=1, workers=1, nodes=nodes), downloads=EMPTY)
    assert (("warn", "w1") in levels_of(facts, "downloads-directory", "v1.35.4")) == warns


def test_the_nodes_of_machines_cannot_be_waived():
    facts = replace(sample_facts(), downloads=EMPTY)
    found = findings_of(facts, "downloads-directory", machine_nodes=frozenset({"w1"}))
    assert ["Machines" in one.message for one in found if not one.waivable] == [True]


def test_the_images_of_applications_matter_only_for_drains():
    image = PodImage(image="shop:1", always_pulled=False, of_kubeadm=False, missing_on=("w2",))
    facts = replace(sample_facts(), pod_images=(image,))
    assert levels_of(facts, "images-without-registry", "v1.35.4") == [("warn", None)]
    assert levels_of(facts, "images-without-registry", "v1.34.5") == []


def kubelet_with(config, drop_in):
    """The fact kubelet-config of a node with these two files."""
    files = (("config", config, "/var/lib/kubelet/config.yaml"), ("drop-in", drop_in, "/etc/kubelet.d/1.conf"))
    lines = [f"{kind} {b64encode(json.dumps(content).encode()).decode()} {path}" for kind, content, path in files]
    return kubelet_config(FactOutput(0, "\n".join(("from-kubeadm yes", *lines))))


def allowing(*entries):
    return {POLICY: "NeverVerifyAllowlistedImages", "preloadedImagesVerificationAllowlist": entries}


@pytest.mark.parametrize(
    ("config", "drop_in", "refused"),
    [
        ({}, {}, set()),
        ({POLICY: "NeverVerifyPreloadedImages"}, {}, set()),
        ({POLICY: "AlwaysVerify"}, {}, {"kube-proxy", "coredns"}),
        ({POLICY: "AlwaysVerify"}, {POLICY: "NeverVerify"}, set()),
        ({}, allowing(), {"kube-proxy", "coredns"}),
        ({}, allowing("registry.k8s.io/*"), set()),
        (allowing("registry.k8s.io/kube-proxy", "registry.k8s.io/coredns"), {}, {"coredns"}),
        (allowing("registry.k8s.io/kube-proxy", "registry.k8s.io/coredns/*"), {}, set()),
    ],
)
def test_a_kubelet_that_verifies_imported_images_blocks(config, drop_in, refused):
    facts = with_host(replace(sample_facts(), pod_images=()), "w1", kubelet_config=kubelet_with(config, drop_in))
    findings = findings_of(facts, "images-without-registry")
    assert [(finding.level.value, finding.node) for finding in findings] == [("blocker", "w1")] * bool(refused)
    messages = " ".join(finding.message for finding in findings)
    assert {name for name in ("kube-proxy", "coredns", "pause", "etcd") if name in messages} == refused
