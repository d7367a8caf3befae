"""Rolls back a single control plane and a worker on Debian 13. Each test leaves the old version behind."""

import pytest

from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.rollbacks import roll_back_a_failed_upgrade, roll_back_with_interruptions

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A single control plane node is rolled back, also with interruptions and after a failed upgrade.",
    "nodes": ["1+1"],
    "versions": "v1.36 to v1.37",
    "has": ["Debian 13"],
}


@pytest.fixture(scope="module")
def lab():
    with new_cluster("rollbacks of a single control plane", 1, 1, source=OWN_SOURCES, debian=13) as cluster:
        yield cluster


def test_a_rollback_that_is_interrupted_in_each_stage_can_be_finished(lab, tmp_path):
    roll_back_with_interruptions(lab, tmp_path)


def test_an_upgrade_that_failed_can_be_rolled_back(lab, tmp_path):
    roll_back_a_failed_upgrade(lab, tmp_path)
