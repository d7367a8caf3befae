"""The hops to v1.38 and later, including release candidates, also with --no-drain, and their rollbacks."""

import pytest

from tests.e2e.support.hops import hop_cluster, hops_to, upgrade_and_roll_back
from tests.e2e.support.running_pods import upgrade_under_running_pods

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "The hop to the newest minor version works, and can be rolled back.",
    "nodes": ["1+1"],
    "versions": "v1.37 to v1.38",
}


@hops_to(38)
def test_a_release_is_upgraded_and_rolled_back(old, new, tmp_path):
    upgrade_and_roll_back(old, new, tmp_path)


@hops_to(38, 38)
def test_pods_keep_running_without_a_drain(old, new, tmp_path):
    with hop_cluster(old, new) as cluster:
        upgrade_under_running_pods(cluster, tmp_path)
