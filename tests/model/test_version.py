"""Versions are ordered as in semver, and anything else is refused."""

import pytest

from kubectl_upgrade.model.cluster.etcd import etcd_version
from kubectl_upgrade.model.versions import Version, image_version
from tests.support import golden

IMAGE = "registry:5000/kube-apiserver:v1.34.4"


def test_order_is_numeric_and_puts_pre_releases_first() -> None:
    texts = ["v1.9.0", "v1.10.0-alpha.2", "v1.10.0-alpha.10", "v1.10.0-rc.1", "v1.10.0", "v1.10.1"]
    versions = [Version.parse(text) for text in texts]
    assert sorted([*versions[3:], *versions[:3]]) == versions
    assert list(map(str, versions)) == texts


@pytest.mark.parametrize(
    "text", ["", "v1.35", "1.35.4.1", "v1.035.4", "latest", "v1.35.4;reboot", "v1.35.4\n", "v\u0661.2.3"]
)
def test_invalid_versions_are_refused(text: str) -> None:
    with golden.raises(ValueError):
        Version.parse(text)


def test_a_tag_has_an_underscore_where_the_version_has_a_plus() -> None:
    assert Version.of_tag("v1.34.4_vendor.1") == Version.parse("v1.34.4+vendor.1")
    assert etcd_version("v3.5.24_vendor.2") == Version(3, 5, 24)


def test_build_metadata_is_ignored() -> None:
    version = Version.parse("1.34.4+k3s1")
    assert (str(version), version.bare, version.line) == ("v1.34.4", "1.34.4", "v1.34")
    assert Version.parse("v1.36.0").minors_above(version) == 2


@pytest.mark.parametrize("image", [IMAGE, f"{IMAGE}@sha256:{'0' * 64}", "kube-apiserver:v1.34.4", f"{IMAGE}_vendor.1"])
def test_the_tag_of_an_image_is_its_version(image: str) -> None:
    assert str(image_version(image)) == "v1.34.4"


@pytest.mark.parametrize("image", ["registry:5000/kube-apiserver", "kube-apiserver:latest", "sha256:0123", ""])
def test_an_image_without_a_tag_has_no_version(image: str) -> None:
    assert image_version(image) is None
