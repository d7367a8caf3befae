"""A cluster with Cilium and CloudNativePG is upgraded and rebooted on the first try, and loses no row."""

import pytest

from tests.e2e.support.applications import every_second
from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.database_writer import Writer
from tests.e2e.support.disturbed_maintenance import MOUNTED
from tests.e2e.support.disturbed_upgrade import assert_upgraded
from tests.e2e.support.figures import figure
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab.layouts.cilium import unready_instances
from tests.lab.maintenance import booting_again
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "An upgrade with reboots and a switchover loses no row of a database, with Cilium 1.20 and CloudNativePG 1.30."
    ),
    "nodes": ["1+3"],
    "versions": "v1.36 to v1.37",
    "has": ["containerd 2", "Cilium"],
}

INSTANCES = "/api/v1/namespaces/default/pods?labelSelector=cnpg.io/podRole%3Dinstance"


@pytest.fixture(scope="module")
def lab():
    with new_cluster("Cilium and CloudNativePG", 1, 3, layout="cilium", like_ubuntu=True) as created:
        yield created


def nodes_with_an_instance(lab):
    return {pod["spec"].get("nodeName") for pod in lab.api.get(INSTANCES)["items"]} - {None}


def test_an_upgrade_with_reboots_loses_no_row(lab, tmp_path):
    operator, writer = Operator(lab, tmp_path / "state"), Writer(lab)
    plan = str(operator.plan(tmp_path / "p.yaml", "--reboot", "always", *WAIVER, *MOUNTED))
    writer.write()
    with (
        booting_again(lab) as reboots,
        every_second(writer.write),
        every_second(lambda: len(nodes_with_an_instance(lab))) as instances,
    ):
        output = operator.run("apply", plan, "--yes").stderr
    writer.write()
    for rank, seconds in enumerate(writer.pauses()[:3], 1):
        figure(f"cilium-writer-pause-{rank}", seconds, "s", "reported")
    figure("cilium-writes-failed", writer.attempts - len(writer.acknowledged), f"of {writer.attempts}", "reported")
    figure("cilium-rows-lost", len(writer.lost()), f"of {len(writer.acknowledged)}", "0")
    assert len(writer.acknowledged) > 100
    assert not writer.lost()
    assert lines_with(output, "drain forecast", "1 pending", "1 not-judged")
    assert min(instances) >= 2
    assert operator.skipped() == []
    assert reboots.count == {node.name: 1 for node in lab.nodes}
    assert_upgraded(lab)
    until("the database", 60, lambda: unready_instances(lab.api), every=2)
