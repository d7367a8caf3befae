"""The hops to v1.30 and v1.31, which have no trial, and their rollbacks."""

import pytest

from tests.e2e.support.hops import hops_to, upgrade_and_roll_back

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "Each hop works without a trial, and can be rolled back.",
    "nodes": ["1+1"],
    "versions": "v1.29 to v1.31",
}


@hops_to(30, 31)
def test_a_release_is_upgraded_and_rolled_back(old, new, tmp_path):
    upgrade_and_roll_back(old, new, tmp_path)
