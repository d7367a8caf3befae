"""Every hop between the releases that the lab can provide, forwards and back, each with its own binaries."""

from __future__ import annotations

import sys
from itertools import pairwise

import pytest

from bench.upgrade import workload
from tests.e2e.cluster_state import assert_restored, state
from tests.e2e.disturbed_upgrade import assert_clean
from tests.e2e.operator import TO, WAIVER, Operator
from tests.e2e.tutorial_user import TutorialUser
from tests.lab import conda_forge, disasters, minors, tutorial
from tests.lab.in_cluster_probe import probing_in_cluster
from tests.lab.lab import Lab
from tests.lab.maintenance import booting_again
from tests.lab.spec import Spec
from tests.lab.tutorial_packages import use_tutorial_packages
from tests.lab.until import until
from tests.support.output import lines_with

RELEASES = (*conda_forge.RELEASES, *(minors.newest(minor) for minor in minors.buildable()[1:]))
# this hop takes etcd from 3.5 to 3.6, and needs no compiled Kubernetes; the older image has no etcdutl
IN_CI = next((old, new) for old, new in pairwise(RELEASES) if new.minor_name == "v1.34")
HOPS = [pytest.param(old, new, id=f"{old}-{new}") for old, new in pairwise(RELEASES)]
MARKER = "/api/v1/namespaces/default/configmaps"


def versions(lab):
    """The versions that the API server and the kubelets report, and those of the control plane's images."""
    nodes = lab.api.get("/api/v1/nodes")["items"]
    pods = lab.api.get("/api/v1/namespaces/kube-system/pods?labelSelector=tier%3Dcontrol-plane")["items"]
    images = {pod["spec"]["containers"][0]["image"] for pod in pods if pod["metadata"]["labels"]["component"] != "etcd"}
    return {
        lab.api.get("/version")["gitVersion"],
        *(node["status"]["nodeInfo"]["kubeletVersion"] for node in nodes),
        *(image.rpartition(":")[2] for image in images),
    }


def etcd_version(lab):
    return lab.run("cp1", "/proc/$(pgrep -xo etcd)/exe --version").out.split()[2]


@pytest.fixture
def cluster(old, new):
    debian = 13 if str(new) == TO else 12  # other tests run that hop on Debian 12
    lab = Lab(
        Spec(
            control_planes=1,
            workers=1,
            version=old,
            also=(new,),
            load_balancer=False,
            debian=debian,
            has_endpoint=(old, new) != IN_CI,
        )
    )
    with lab.hold(f"the hop from {old} to {new}"):
        lab.up()
        workload.deploy(lab, budget=False)
        yield lab
        lab.down()


@pytest.mark.full
@pytest.mark.parametrize(("old", "new"), HOPS)
def test_a_release_is_upgraded_and_rolled_back(cluster, old, new, tmp_path):
    operator = Operator(cluster, tmp_path / "state")
    before, etcd_before = state(cluster), etcd_version(cluster)

    upgraded = operator.run("apply", str(operator.plan(tmp_path / "upgrade.yaml", *WAIVER)), "--yes").stderr
    assert_upgraded(cluster, new, upgraded)

    rollback = tmp_path / "rollback.yaml"
    rollback.write_text(operator.run("rollback", *WAIVER).stdout)
    assert_rolled_back(cluster, old, operator.run("apply", str(rollback), "--yes").stderr, before, etcd_before)


@pytest.mark.lab
@pytest.mark.parametrize(("old", "new"), [IN_CI], ids=str)
def test_a_cluster_from_a_tutorial_is_upgraded_rolled_back_and_repaired_from_its_own_node(cluster, old, new):
    """No endpoint, no holds, two minors in apt's sources, an expired signing key, and a sudo password."""
    use_tutorial_packages(cluster)
    tutorial.declare_mounts(cluster)
    tutorial.install_plugin(cluster)
    user = TutorialUser(cluster, tutorial.require_sudo_password(cluster))
    before, etcd_before = state(cluster), etcd_version(cluster)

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
        assert_upgraded(cluster, new, user.types(apply))
    assert reboots.count == {"cp1": 1, "w1": 1}

    cluster.run("w1", f"echo {user.password} >/root/planted")
    files = {node.name: user.files_with_password(node.name) for node in cluster.nodes}
    sys.stdout.write(f"the password is in {sum(map(bool, samples))} of {len(samples)} process lists, and in {files}\n")
    assert (set(samples), files) == ({""}, {"cp1": [], "w1": ["/root/planted"]})

    user.types("kubectl upgrade-cp rollback > back.yaml")
    with probing_in_cluster(cluster, every=0.5) as probe:
        rolled_back = user.types("kubectl upgrade-cp apply back.yaml --yes")
    assert_rolled_back(cluster, old, rolled_back, before, etcd_before)
    seen = probe.availability()
    sys.stdout.write(f"through the Service: {seen}\n")
    # a request may time out on a slow machine
    assert {"refused", "401", "403", "404"}.isdisjoint(seen.reasons), seen.failures
    assert seen.delayed

    disasters.damage_etcd(cluster, cp1="log")
    user.types("kubectl upgrade-cp plan --repair > repair.yaml")
    assert "Repaired" in user.types("kubectl upgrade-cp apply repair.yaml --yes")
    assert cluster.api.get(f"{MARKER}/since")["data"] == {"written": "after the upgrade"}


def assert_upgraded(cluster, new, upgraded):
    assert lines_with(upgraded, "All workloads", "healthy"), upgraded
    assert versions(cluster) == {str(new)}
    wanted = cluster.run("cp1", f"kubeadm config images list --kubernetes-version {new}").out
    assert f"/etcd:{etcd_version(cluster)}-" in wanted
    cluster.api.must("POST", MARKER, {"metadata": {"name": "since"}, "data": {"written": "after the upgrade"}})


def assert_rolled_back(cluster, old, output, before, etcd_before):
    assert lines_with(output, "All workloads", "healthy")
    assert versions(cluster) == {str(old)}
    assert etcd_version(cluster) == etcd_before
    assert_restored(cluster, before)
    assert cluster.api.get(f"{MARKER}/since")["data"] == {"written": "after the upgrade"}
    assert_clean(cluster)


@pytest.mark.full
def test_one_plan_covers_all_downloaded_releases(tmp_path):
    """Five hops. Until the last one, no image of etcd that kubeadm asks for has etcdutl."""
    first, *later = conda_forge.RELEASES
    lab = Lab(Spec(control_planes=1, workers=1, version=first, also=tuple(later), load_balancer=False))
    with lab.hold(f"the hops from {first} to {later[-1]}"):
        lab.up()
        workload.deploy(lab, budget=False)
        assert "etcdutl" not in lab.run("cp1", "ls /proc/$(pgrep -xo etcd)/root/usr/local/bin").out
        operator = Operator(lab, tmp_path / "state")
        operator.run("apply", str(operator.plan(tmp_path / "upgrade.yaml", *WAIVER)), "--yes")
        assert versions(lab) == {str(later[-1])}
        # the trial needs a target of v1.32 or later
        assert {one["version"] for one in operator.skipped()} == {"v1.30.3", "v1.31.4"}
        backups = lab.run("cp1", "ls /var/backups/upgrade-cp").out.split()
        assert sorted(name.partition("-")[2] for name in backups) == [str(version) for version in later]
        assert_clean(lab)
        lab.down()
