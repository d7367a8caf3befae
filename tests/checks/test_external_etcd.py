"""Checks of an etcd that kubeadm does not manage."""

import pytest

from kubectl_upgrade.checks.etcd.external_etcd import snapshot_images
from kubectl_upgrade.model.cluster.etcd import EtcdEndpoint, EtcdService
from kubectl_upgrade.model.host.packages import ImageSeen
from kubectl_upgrade.model.unknown import NOT_ASKED, Unknown
from kubectl_upgrade.model.versions import Version
from tests.support.checks import levels_of, with_host
from tests.support.sample_facts import sample_facts

TO = "v1.34.4"
OWN, KUBEADMS = "registry.k8s.io/etcd:3.5.9-0", "registry.k8s.io/etcd:3.6.5-0"


def with_endpoint(images=NOT_ASKED, version="3.5.9", **more):
    endpoint = EtcdEndpoint(url="https://e1:2379", healthy=True, version=version, said="", **more)
    return with_host(sample_facts(), "cp1", external_etcd=(endpoint,), images=images)


@pytest.mark.parametrize(
    ("facts", "warns"),
    [
        (with_endpoint({}, has_tools=True), False),
        (with_endpoint({OWN: ImageSeen("absent"), KUBEADMS: ImageSeen("offered")}), False),
        (with_endpoint({OWN: ImageSeen("absent"), KUBEADMS: ImageSeen("absent")}), True),
        (with_endpoint(Unknown("no answer")), True),
        (with_endpoint({}, has_tools=True, authenticates=True), True),
        (with_endpoint(), False),
    ],
    ids=["installed", "image", "no image", "unknown", "authentication", "during apply"],
)
def test_a_snapshot_needs_binaries_and_permission(facts, warns):
    assert levels_of(facts, "external-etcd-backup", TO) == ([("warn", "cp1")] if warns else [])


def test_no_image_of_an_older_minor_is_used():
    assert snapshot_images(with_endpoint(), Version.parse(TO)) == (OWN, KUBEADMS)
    assert snapshot_images(with_endpoint(version="3.7.1"), Version.parse(TO)) == ("registry.k8s.io/etcd:3.7.1-0",)
    assert snapshot_images(with_endpoint(has_tools=True), Version.parse(TO)) == ()


@pytest.mark.parametrize(("voting", "levels"), [(0, ["blocker"]), (1, ["warn"]), (2, ["blocker"]), (3, [])])
def test_a_service_must_be_able_to_stop(voting, levels):
    facts = with_host(sample_facts(), "cp2", etcd_services=(EtcdService(peer_url="https://e1:2380", voting=voting),))
    assert levels_of(facts, "etcd-services", TO) == [(level, "cp2") for level in levels]
