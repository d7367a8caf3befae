"""One plan upgrades a cluster through all releases that the lab downloads."""

import pytest

from bench.upgrade import workload
from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.disturbed_upgrade import assert_clean
from tests.e2e.support.hops import versions
from tests.e2e.support.operator import WAIVER, Operator
from tests.e2e.support.rollbacks import await_line
from tests.lab import conda_forge

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "One plan upgrades through five minor versions.",
    "nodes": ["1+1"],
    "versions": "v1.29 to v1.34",
}


def test_one_plan_covers_all_downloaded_releases(tmp_path):
    """Five hops. Until the last one, no image of etcd that kubeadm asks for has etcdutl."""
    first, *later = conda_forge.RELEASES
    with new_cluster("five hops", 1, 1, version=first, also=tuple(later), source=OWN_SOURCES) as lab:
        workload.deploy(lab, budget=False)
        assert "etcdutl" not in lab.run("cp1", "ls /proc/$(pgrep -xo etcd)/root/usr/local/bin").out
        operator = Operator(lab, tmp_path / "state")
        client = operator.start("apply", str(operator.plan(tmp_path / "p.yaml", *WAIVER)), "--yes")
        # the operator's time limit is too short for five hops, so it only applies to the last one
        await_line(client, f"{later[-1]}/prepare: ")
        operator.end(client)
        assert versions(lab) == {str(later[-1])}
        # the trial needs a target of v1.32 or later
        assert {one["version"] for one in operator.skipped()} == {"v1.30.3", "v1.31.4"}
        backups = lab.run("cp1", "ls /var/backups/upgrade-cp").out.split()
        assert sorted(name.partition("-")[2] for name in backups) == [str(version) for version in later]
        assert_clean(lab)
