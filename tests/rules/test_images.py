"""The images that an upgrade needs, and where the cluster's configuration says they are."""

from dataclasses import replace

from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import known_minors, needed_images, rules_for, unknown_images
from tests.support.sample_facts import sample_facts

TO = Version.parse("v1.35.4")


def test_the_images_are_those_that_kubeadm_lists() -> None:
    """The expected images were listed by `kubeadm config images list --kubernetes-version v1.35.4`."""
    config = sample_facts().kubeadm_config
    assert set(needed_images(config, TO)) == {
        "registry.k8s.io/kube-apiserver:v1.35.4",
        "registry.k8s.io/kube-controller-manager:v1.35.4",
        "registry.k8s.io/kube-scheduler:v1.35.4",
        "registry.k8s.io/kube-proxy:v1.35.4",
        "registry.k8s.io/coredns/coredns:v1.13.1",
        "registry.k8s.io/pause:3.10.1",
        "registry.k8s.io/etcd:3.6.6-0",
    }
    assert unknown_images(config, TO) == ()


def test_images_follow_the_clusters_configuration() -> None:
    mirror = replace(sample_facts().kubeadm_config, image_repository="harbor.example.com/k8s")
    assert {image.rpartition(":")[0] for image in needed_images(mirror, TO)} >= {
        "harbor.example.com/k8s/kube-proxy",
        "harbor.example.com/k8s/coredns",
        "harbor.example.com/k8s/etcd",
    }
    pinned = replace(
        mirror,
        etcd_image_repository="etcd.example.com",
        etcd_image_tag="3.6.7-1",
        dns_image_repository="registry.k8s.io",
        dns_image_tag="v1.14.0",
    )
    assert {"etcd.example.com/etcd:3.6.7-1", "registry.k8s.io/coredns/coredns:v1.14.0"} <= set(
        needed_images(pinned, TO)
    )
    external = replace(mirror, etcd="external")
    assert not [image for image in needed_images(external, TO) if "/etcd:" in image]
    bare = replace(mirror, dns_disabled=True, proxy_disabled=True)
    assert not [image for image in needed_images(bare, TO) if "dns" in image or "proxy" in image]
    assert unknown_images(bare, TO) == ()


def test_the_images_of_every_patch_release_since_v1_33_are_known() -> None:
    """Up to the newest one that the rules have. Older minors have only some of their patch releases."""
    config = sample_facts().kubeadm_config
    for minor in known_minors()[known_minors().index("1.33") :]:
        unknown = [bool(unknown_images(config, Version.parse(f"v{minor}.{patch}"))) for patch in range(30)]
        assert not unknown[0] or rules_for(Version.parse(f"v{minor}.0")).images[-1].last.pre, minor
        assert unknown == sorted(unknown), minor
