"""Control planes behind a virtual IP that a static pod of keepalived manages."""

from pathlib import Path

import pytest

from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.disturbed_maintenance import MOUNTED
from tests.e2e.support.keepalived import assert_address_moves, assert_address_moves_in_upgrade
from tests.lab import virtual_ip
from tests.lab.lab import Lab
from tests.lab.maintenance import booting_again
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "Control plane nodes are upgraded behind a virtual IP of a keepalived static pod.",
    "nodes": ["3+0"],
    "versions": "v1.36 to v1.37",
    "has": ["keepalived"],
    "alone": True,
}


@pytest.fixture(scope="module")
def lab():
    with new_cluster("a virtual IP", 3, 0, load_balancer=False, virtual_ip=True) as cluster:
        virtual_ip.use_static_pods(cluster.place, cluster.spec, cluster.cache)
        yield cluster


def test_the_address_stays_away_during_a_reboot(lab: Lab, tmp_path: Path) -> None:
    with booting_again(lab):
        assert_address_moves(lab, tmp_path, "keepalived-static-pod-reboot", "--reboot", "always", *MOUNTED)


def test_static_pods_that_mount_a_renewed_file_are_restarted(lab: Lab, tmp_path: Path) -> None:
    output = assert_address_moves(lab, tmp_path, "keepalived-renewal", "--renew-certificates")
    assert lines_with(output, "keepalived", "renewed", "/etc/kubernetes/admin.conf"), output
    for node in lab.nodes:
        inside = "/proc/$(pgrep --oldest -x keepalived)/root/etc/kubernetes/admin.conf"
        lab.run(node.name, f"until cmp {inside} /etc/kubernetes/admin.conf; do sleep 1; done", limit=60)


def test_the_address_moves_away_during_an_upgrade_by_kubeadm(lab: Lab, tmp_path: Path) -> None:
    assert_address_moves_in_upgrade(lab, tmp_path, "keepalived-static-pod-upgrade", "--no-restart-once")
