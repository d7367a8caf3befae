"""Control planes behind a virtual IP that keepalived.service manages."""

from pathlib import Path

import pytest

from tests.e2e.support.clusters import new_cluster
from tests.e2e.support.disturbed_maintenance import MOUNTED
from tests.e2e.support.keepalived import (
    HOLDER,
    LEFT,
    assert_address_moves,
    assert_address_moves_in_upgrade,
    assert_resumed_after_apiserver,
    await_holder,
    plan_with_holder_last,
    settled_operator,
)
from tests.lab.lab import Lab
from tests.lab.maintenance import booting_again
from tests.lab.spec import VIRTUAL_IP
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "Control plane nodes are upgraded behind a virtual IP of keepalived.service.",
    "nodes": ["3+0"],
    "versions": "v1.36 to v1.37",
    "has": ["keepalived"],
    "alone": True,
}

SUSPENDED = "/var/lib/upgrade-cp/resume-virtual-ip/suspended"


@pytest.fixture(scope="module")
def lab():
    with new_cluster("a virtual IP", 3, 0, load_balancer=False, virtual_ip=True) as cluster:
        yield cluster


def test_nothing_stays_stopped_after_a_killed_action(lab: Lab, tmp_path: Path) -> None:
    operator = settled_operator(lab, tmp_path)
    plan = plan_with_holder_last(operator, tmp_path / "p.yaml", "--renew-certificates")
    apply = operator.start("apply", str(plan), "--yes")
    stopped = f"[ -e {SUSPENDED} ] && ! pgrep -x keepalived"
    lab.run(HOLDER, f"until {stopped}; do sleep 0.05; done; pkill -KILL -f 'actions/[r]enew-files.sh'", limit=600)
    operator.end(apply, 5)
    lab.run(HOLDER, f"while [ -e {SUSPENDED} ]; do sleep 0.5; done", limit=360)
    await_holder(lab)
    operator.run("apply", str(plan), "--yes")
    await_holder(lab)
    assert_resumed_after_apiserver(lab)


def test_an_address_that_no_other_node_takes_does_not_stop_the_run(lab: Lab, tmp_path: Path) -> None:
    operator = settled_operator(lab, tmp_path)
    plan = plan_with_holder_last(operator, tmp_path / "p.yaml", "--renew-certificates")
    for name in ("cp2", "cp3"):
        lab.run(name, "systemctl stop keepalived")
    try:
        output = operator.run("apply", str(plan), "--yes", "--verbose").stderr
        assert lines_with(output, VIRTUAL_IP, "not moved"), output
        await_holder(lab)
        assert lab.run(HOLDER, LEFT).out == ""
    finally:
        for name in ("cp2", "cp3"):
            lab.run(name, "systemctl start keepalived")


def test_the_address_stays_away_during_a_reboot(lab: Lab, tmp_path: Path) -> None:
    with booting_again(lab):
        assert_address_moves(lab, tmp_path, "keepalived-service-reboot", "--reboot", "always", *MOUNTED)


def test_the_address_moves_away_during_an_upgrade(lab: Lab, tmp_path: Path) -> None:
    assert_address_moves_in_upgrade(lab, tmp_path, "keepalived-service-upgrade")
