"""A cluster like a tutorial's is upgraded between two real releases, rolled back and repaired."""

import sys
from itertools import pairwise

import pytest

from bench.upgrade import workload
from tests.e2e.support.archive import current_archive
from tests.e2e.support.cluster_state import state
from tests.e2e.support.clusters import OWN_SOURCES, new_cluster
from tests.e2e.support.feature_gate import enable_gate, places_of_gate
from tests.e2e.support.hops import MARKER, RELEASES, assert_rolled_back, assert_upgraded, etcd_version
from tests.e2e.support.skipped_work import SLOW_API
from tests.e2e.support.tutorial_user import TutorialUser
from tests.effects import recording
from tests.lab import disasters, tutorial
from tests.lab.in_cluster_probe import probing_in_cluster
from tests.lab.maintenance import booting_again
from tests.lab.tutorial_packages import use_tutorial_packages
from tests.lab.until import until
from tests.support.output import lines_with

SCENARIO = {
    "proves": (
        "A cluster is upgraded, rolled back and repaired from its own node, with an expired signing key, a sudo "
        "password and a removed feature gate. No request through the Service `kubernetes` is refused during the "
        "rollback."
    ),
    "nodes": ["1+1"],
    "versions": "v1.33 to v1.34",
    "alone": True,
}

# this hop takes etcd from 3.5 to 3.6, and needs no compiled Kubernetes; the older image has no etcdutl
IN_CI = next((old, new) for old, new in pairwise(RELEASES) if new.minor_name == "v1.34")
REMOVED_GATE = "ElasticIndexedJob"


@pytest.fixture
def archive():
    return current_archive()


@pytest.fixture
def cluster(old, new):
    spec = {"version": old, "also": (new,), "source": OWN_SOURCES, "has_endpoint": False}
    # CI overloads the machine, so the node may end a trial, whose retry must then pass.
    with new_cluster(f"the hop from {old} to {new}", 1, 1, may_skip=[SLOW_API], **spec) as lab:
        workload.deploy(lab, budget=False)
        yield lab


@pytest.mark.ci_cluster
@pytest.mark.parametrize(("old", "new"), [IN_CI], ids=str)
def test_a_cluster_from_a_tutorial_is_upgraded_rolled_back_and_repaired_from_its_own_node(archive, cluster, old, new):
    """No endpoint, no holds, two minors in apt's sources, an expired signing key, a sudo password, and a feature gate
    that the new version has removed.
    """
    enable_gate(cluster, REMOVED_GATE)
    use_tutorial_packages(cluster)
    tutorial.declare_mounts(cluster)
    tutorial.install_plugin(cluster, archive)
    user = TutorialUser(cluster, tutorial.require_sudo_password(cluster))
    before, etcd_before = state(cluster), etcd_version(cluster)
    with_gate = places_of_gate(cluster, REMOVED_GATE)
    assert len(with_gate) == 6, with_gate

    assert lines_with(user.types("kubectl upgrade-cp check", (6,), "mistyped"), "cp1, w1", "rejected")
    failures = "journalctl --sync; journalctl -t sudo | grep -c 'authentication failure' || true"
    assert sum(int(cluster.run(node.name, failures).out) for node in cluster.nodes) == 1

    with user.processes_searched() as samples, booting_again(cluster) as reboots:
        planned = user.types(f"kubectl upgrade-cp plan --to {new.minor_name} --reboot always > p.yaml")
        assert lines_with(planned, "client-survives-reboot", "cp1")
        apply = "kubectl upgrade-cp apply p.yaml --yes --backup-to backups"
        # either the client or the user's own ssh session is the first to notice the shutdown
        assert lines_with(user.types(apply, (8, 255)), "cp1 is this machine")
        until("the reboot of cp1", 300, lambda: "" if reboots.count["cp1"] else "it is not back")
        assert_upgraded(cluster, new, user.types(apply), etcd_before)
    assert reboots.count == {"cp1": 1, "w1": 1}
    assert {("kubeadm-apply", kind) for kind in ("run", "file", "api")} <= recording.seen_so_far(cluster)

    assert not places_of_gate(cluster, REMOVED_GATE)

    cluster.run("w1", f"echo {user.password} >/root/planted")
    files = {node.name: user.files_with_password(node.name) for node in cluster.nodes}
    sys.stdout.write(f"the password is in {sum(map(bool, samples))} of {len(samples)} process lists, and in {files}\n")
    assert (set(samples), files) == ({""}, {"cp1": [], "w1": ["/root/planted"]})

    user.types("kubectl upgrade-cp rollback > back.yaml")
    with probing_in_cluster(cluster, every=0.5) as probe:
        rolled_back = user.types("kubectl upgrade-cp apply back.yaml --yes")
    assert_rolled_back(cluster, old, rolled_back, before, etcd_before)
    assert places_of_gate(cluster, REMOVED_GATE) == with_gate
    seen = probe.availability()
    sys.stdout.write(f"through the Service: {seen}\n")
    # a request may time out on a slow machine
    assert {"refused", "401", "403", "404"}.isdisjoint(seen.reasons), seen.failures
    assert len(seen.failures) <= seen.requests / 4, seen
    assert seen.delayed

    disasters.damage_etcd(cluster, cp1="log")
    user.types("kubectl upgrade-cp plan --repair > repair.yaml")
    assert "Repaired" in user.types("kubectl upgrade-cp apply repair.yaml --yes")
    assert cluster.api.get(f"{MARKER}/since")["data"] == {"written": "after the upgrade"}
