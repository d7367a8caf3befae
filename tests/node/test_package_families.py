"""Every package family names actions that exist."""

import pytest

from kubectl_upgrade import node
from kubectl_upgrade.package_families import FAMILIES


@pytest.mark.repeated
@pytest.mark.parametrize("name", FAMILIES)
def test_the_actions_of_every_family_are_in_the_bundle(name: str) -> None:
    family = FAMILIES[name]
    assert name == family.name
    for step in ("fetch-packages", "install-kubeadm", "install-kubelet"):
        assert f"actions/{family.action(step)}.sh" in node.bundle()
