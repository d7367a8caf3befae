"""Every node of a lab has its own addresses, and a saved spec can be loaded."""

import pytest

from tests.lab.spec import Spec
from tests.lab.versions import Version


def test_addresses_and_pod_networks_are_unique() -> None:
    nodes = Spec(control_planes=10, workers=200, virtual_machines=30).nodes
    assert len({node.address for node in nodes}) == len({node.pods for node in nodes}) == 240
    assert max(node.number for node in nodes) < 255


def test_a_saved_spec_is_loaded_unchanged() -> None:
    versions = (Version(1, 35, 4), (Version(1, 35, 5),))
    spec = Spec(1, 0, *versions, load_balancer=False, packages="dnf", virtual_machines=1)
    assert Spec.from_json(spec.to_json()) == spec


def test_only_control_plane_nodes_and_small_nodes_have_limits() -> None:
    spec = Spec(small_nodes=("cp2", "w1"), memory_mib=2048)
    assert (spec.memory_limits, spec.with_own_disk) == ({"cp1": 4096, "cp2": 2048, "cp3": 4096, "w1": 2048}, ())
    assert Spec.from_json(spec.to_json()) == spec


@pytest.mark.parametrize(
    ("node", "gib", "error"), [("w9", 9, "no node w9"), ("m1", 9, "virtual machine"), ("cp1", -1, "positive")]
)
def test_impossible_small_nodes_are_refused(node: str, gib: int, error: str) -> None:
    with pytest.raises(ValueError, match=error):
        Spec(virtual_machines=1, small_nodes=(node,), disk_gib=gib)


def test_the_endpoint_is_the_load_balancer_or_the_only_control_plane() -> None:
    assert Spec(1, 1).endpoint == "10.99.0.1:6443"
    assert Spec(1, 1, load_balancer=False).endpoint == "10.99.0.11:6443"


@pytest.mark.parametrize(
    ("control_planes", "workers", "virtual"), [(0, 1, 0), (11, 0, 0), (3, 201, 0), (1, -1, 0), (1, 0, 31), (1, 0, -1)]
)
def test_impossible_sizes_are_refused(control_planes: int, workers: int, virtual: int) -> None:
    with pytest.raises(ValueError, match="too few or too many"):
        Spec(control_planes, workers, virtual_machines=virtual)


def test_several_control_planes_need_the_load_balancer() -> None:
    with pytest.raises(ValueError, match="load balancer"):
        Spec(3, 0, load_balancer=False)


def test_an_unknown_node_is_named_with_the_known_ones() -> None:
    with pytest.raises(ValueError, match="no node w9; there are cp1, w1"):
        Spec(1, 1).node("w9")


def test_a_version_is_listed_once() -> None:
    assert Spec(also=(Spec().version, Version(1, 35, 4))).versions == (Spec().version, Version(1, 35, 4))
