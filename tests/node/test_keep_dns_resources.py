"""The action of the step keep-dns-resources, which plans of earlier releases have, with a real API server."""

import pytest

from tests.support.node.api_objects import APPS, Node, node, url
from tests.support.node.machine import KEEP

__all__ = ["node", "url"]  # fixtures

COREDNS = f"{APPS}/deployments/coredns"


def resources(node: Node):
    return node.ask("GET", COREDNS)["spec"]["template"]["spec"]["containers"][0]["resources"]


@pytest.mark.parametrize(
    ("arguments", "limits", "requests"),
    [
        ("limits.memory=1Gi requests.cpu=0.5", {"memory": "1Gi"}, {"cpu": "500m", "memory": "70Mi"}),
        ("limits.memory=none limits.cpu=2", {"cpu": "2"}, {"cpu": "100m", "memory": "70Mi"}),
    ],
)
def test_coredns_gets_its_resources_back(node, arguments, limits, requests):
    found = node.ask("GET", COREDNS)
    found["spec"]["template"]["spec"]["containers"][0]["resources"] = {
        "limits": {"memory": "170Mi"},
        "requests": {"cpu": "100m", "memory": "70Mi"},
    }
    node.ask("PUT", COREDNS, found)
    for _ in range(2):
        done = node.machine.act("keep-dns-resources", arguments)
        assert done.code == 0, done.text
        assert resources(node) == {"limits": limits, "requests": requests}


def test_a_cluster_without_coredns_needs_nothing(node):
    node.ask("DELETE", COREDNS)
    done = node.machine.act("keep-dns-resources", "limits.memory=1Gi")
    assert (done.code, done.text) == (0, "the cluster has no Deployment coredns\n")


def test_other_arguments_are_refused(node):
    for argument in ("", "limits.memory=1Gi;reboot", "limits.disk=1Gi", "limits.memory="):
        assert node.machine.act("keep-dns-resources", f"'{argument}'").code != 0


def test_a_failed_write_is_not_mistaken_for_nothing_to_restore(node):
    assert node.machine.act("keep-dns-resources", "limits.memory=1Gi").code == 0
    node.machine.must(f"ln -sf /dev/full {KEEP}/kept-objects.current")
    done = node.machine.act("keep-dns-resources", "limits.memory=none")
    assert (done.code, f"Failed: cannot write {KEEP}/kept-objects.current" in done.text) == (1, True), done.text
