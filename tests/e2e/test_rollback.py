"""Rolls back three control planes and a worker, with a downgrade of etcd."""

import pytest

from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.rollbacks import roll_back_with_interruptions

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A rollback with a downgrade of etcd finishes although its client is killed repeatedly.",
    "nodes": ["3+1"],
    "versions": "v1.36 to v1.37",
}


@pytest.fixture(scope="module")
def lab():
    with new_cluster("a rollback", 3, 1, source=OWN_SOURCES) as cluster:
        yield cluster


def test_a_rollback_that_is_interrupted_in_each_stage_can_be_finished(lab, tmp_path):
    roll_back_with_interruptions(lab, tmp_path)
