"""The hops to v1.29 and v1.33 on nodes that have half a core each, and the rollback of the second one."""

import time

import pytest

from bench.upgrade.figures import estimate_figures
from bench.upgrade.ours import only_run
from kubectl_upgrade import node
from tests.e2e.support.disturbed_upgrade import assert_clean
from tests.e2e.support.figures import figure
from tests.e2e.support.hops import hop_cluster, hops_to, rolled_back_afterwards, upgrade
from tests.e2e.support.operator import Operator
from tests.lab import cgroups, conda_forge, minors

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "Nodes with half a core are upgraded, and v1.33 is rolled back.",
    "nodes": ["1+1"],
    "versions": "v1.28 to v1.29, v1.32 to v1.33",
}

# conda-forge's v1.29.4 fails only with an external CA
BAD_PATCH = ("--waive", "known-bad-patch=the lab has the key of its CA")
MEASURE_UNDER_LOAD = """
include time-limits
for _ in 1 2 3 4 5 6 7 8; do timeout 3 sh -c 'while :; do :; done' & done
sleep 1
measure_slowness
wait
echo "$SLOWNESS"
"""


@pytest.fixture
def cluster(old, new):
    with hop_cluster(old, new) as lab:
        for machine in lab.spec.nodes:
            cgroups.limit_cpu(cgroups.node(machine.name), cores=0.5)
        yield lab


def upgrade_and_measure(operator, new, *flags):
    began = time.monotonic()
    upgrade(operator, *flags)
    figure("half-a-core-plan-and-apply", round(time.monotonic() - began), "s", "reported")
    past = only_run(operator.state)
    for one in estimate_figures(f"half-a-core-{new}", past.estimate, past.total_seconds):
        figure(*one)

    assert_clean(operator.lab)
    assert int(operator.lab.run("w1", node.inline_libraries(MEASURE_UNDER_LOAD)).out) > 1


@hops_to(33, 33)
def test_nodes_with_half_a_core_are_upgraded_and_rolled_back(cluster, new, tmp_path):
    operator = Operator(cluster, tmp_path / "state")
    with rolled_back_afterwards(operator):
        upgrade_and_measure(operator, new)


@pytest.mark.parametrize(("old", "new"), [(minors.newest(minors.OLDEST), conda_forge.RELEASES[0])], ids=str)
def test_the_oldest_version_is_upgraded_with_half_a_core(cluster, new, tmp_path):
    upgrade_and_measure(Operator(cluster, tmp_path / "state"), new, *BAD_PATCH)
