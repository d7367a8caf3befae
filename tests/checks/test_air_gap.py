"""The checks of a plan with a downloads directory. tests/engine/test_uploads.py runs them on a simulated cluster."""

from __future__ import annotations

from dataclasses import replace

import pytest

from kubectl_upgrade.model.download_index import DownloadIndex, VerifiedDownloads
from kubectl_upgrade.model.packages import PodImage
from tests.support.checks import findings_of, levels_of
from tests.support.sample_facts import sample_facts

EMPTY = VerifiedDownloads(digest="", index=DownloadIndex())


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
    image = PodImage(image="shop:1", always_pulled=False, of_kubeadm=False, nodes=frozenset({"w1"}))
    facts = replace(sample_facts(), pod_images=(image,))
    assert levels_of(facts, "images-without-registry", "v1.35.4") == [("warn", None)]
    assert levels_of(facts, "images-without-registry", "v1.34.5") == []
