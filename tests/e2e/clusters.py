"""Creates the cluster of a scenario."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from tests.e2e.operator import FROM, TO
from tests.lab.lab import NODES, Lab
from tests.lab.spec import Spec
from tests.lab.versions import Version
from tests.support.lab_clusters import SOURCE

# The `source` of a scenario that needs the real differences between minor versions, such as those of etcd.
OWN_SOURCES = ""


@contextmanager
def new_cluster(purpose: str, control_planes: int, workers: int, **spec) -> Iterator[Lab]:
    """By default it runs FROM, can install TO, and has a load balancer only if it needs one."""
    defaults = {
        "version": Version.parse(FROM),
        "also": (Version.parse(TO),),
        "source": SOURCE,
        "load_balancer": control_planes > 1,
    }
    lab = Lab(Spec(control_planes, workers, **(defaults | spec)))
    with lab.hold(purpose):
        lab.up()
        try:
            yield lab
        finally:
            lab.down()


def kubelet_versions(lab: Lab) -> dict[str, str]:
    nodes = lab.api.get(NODES)["items"]
    return {node["metadata"]["name"]: node["status"]["nodeInfo"]["kubeletVersion"] for node in nodes}
