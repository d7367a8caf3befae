"""Rolls back three control planes, of which only two were upgraded."""

import pytest

from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.rollbacks import roll_back_a_failed_upgrade

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "An upgrade that has reached only two control plane nodes is rolled back.",
    "nodes": ["3+0"],
    "versions": "v1.36 to v1.37",
}


@pytest.fixture(scope="module")
def lab():
    with new_cluster("the rollback of a failed upgrade", 3, 0, source=OWN_SOURCES) as cluster:
        yield cluster


def test_an_upgrade_that_failed_can_be_rolled_back(lab, tmp_path):
    roll_back_a_failed_upgrade(lab, tmp_path)
