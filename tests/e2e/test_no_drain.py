"""`plan --no-drain` for the hops to v1.34 and v1.37. test_hops_compiled.py and test_hops_newest.py have the others."""

import pytest

from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.hops import hop_cluster, hops_to
from tests.e2e.support.running_pods import upgrade_under_running_pods

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "With `--no-drain`, applications keep their containers and volumes, also with 60 pods on one node.",
    "nodes": ["1+0", "1+1"],
    "versions": "v1.33 to v1.34, v1.36 to v1.37",
}


@hops_to(34, 34)
def test_60_pods_on_a_single_node_keep_running_without_a_drain(old, new, tmp_path):
    with new_cluster("60 pods on a single node", 1, 0, version=old, also=(new,), source=OWN_SOURCES) as cluster:
        upgrade_under_running_pods(cluster, tmp_path, with_volumes=10, without_volumes=50, flags=())


@hops_to(37, 37)
def test_pods_keep_running_without_a_drain(old, new, tmp_path):
    with hop_cluster(old, new) as cluster:
        upgrade_under_running_pods(cluster, tmp_path)
