"""A drain that times out on another pod does not touch a database that cannot move."""

import pytest

from bench.upgrade.workload import BUDGETS
from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.figures import figure
from tests.e2e.support.nodes import kubelet_versions
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab import small_site
from tests.lab.small_site import NEIGHBOR
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "No request to a database on a local volume fails when its node's drain times out on another pod's PDB.",
    "nodes": ["1+2"],
    "versions": "v1.33 to v1.34",
    "alone": True,
}

BLOCKED_ON_PURPOSE = ("--waive", "disruption-budgets=a test blocks a drain on purpose")


def places(lab, application):
    """The node of each pod, by its UID."""
    return {pod["metadata"]["uid"]: pod["spec"].get("nodeName") for pod in small_site.pods(lab, application)}


def test_no_request_to_the_database_fails_when_the_drain_times_out(tmp_path):
    with new_cluster("a drain that times out beside a database", 1, 2, **DOWNLOADED_HOP) as lab:
        small_site.deploy(lab, "w1")
        small_site.deploy_neighbor(lab, "w1", stop_seconds=0)
        rule = {"minAvailable": 1, "selector": {"matchLabels": {"app": NEIGHBOR}}}
        lab.api.must("POST", BUDGETS, {"metadata": {"name": NEIGHBOR}, "spec": rule})
        before = {application: places(lab, application) for application in ("db", "solo")}
        assert [list(nodes.values()) for nodes in before.values()] == [["w1"], ["w1"]]
        operator = Operator(lab, tmp_path / "state")
        plan = operator.plan(tmp_path / "p.yaml", "--no-trial", "--drain-timeout", "30", *BLOCKED_ON_PURPOSE, *WAIVER)

        with small_site.probing(lab, ["db"]) as requests:
            stopped = operator.run("apply", str(plan), "--yes", code=5).stderr
            small_site.wait(lab)

        database = requests["db"]
        figure("pinned-database-failed", len(database.failures), f"of {database.sent}", "0")
        assert lines_with(stopped, "timed out", "w1", f"default/{NEIGHBOR}"), stopped
        assert list(places(lab, "solo").values()) == ["w2"], "the drain has evicted what can move"
        assert kubelet_versions(lab)["w1"] == str(lab.spec.version)
        assert database.sent > 100
        assert database.failures == []
        assert places(lab, "db") == before["db"]
