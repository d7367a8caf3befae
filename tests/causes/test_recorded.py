"""The causes in what the fact `health` printed on real nodes during tests/e2e/test_breakages.py.

Each log is shortened to its last four lines.
"""

from dataclasses import replace
from pathlib import Path

import pytest

from kubectl_upgrade.causes import first_cause
from kubectl_upgrade.facts.hosts.health import health
from kubectl_upgrade.model.host.health import Failure, Health, LogLine
from kubectl_upgrade.world import FactOutput
from tests.support import golden

RECORDED = Path(__file__).with_name("recorded")


def recorded(name):
    return health(FactOutput(0, (RECORDED / f"{name}.txt").read_text()))


@pytest.mark.parametrize("name", sorted(file.stem for file in RECORDED.iterdir()))
def test_the_cause_and_its_fix(name):
    found = recorded(name)
    assert found.failures
    golden.check(first_cause("cp1" if found.node_name == "cp1" else "w1", found))


def test_an_api_server_names_the_etcd_that_it_cannot_reach():
    found = recorded("typo-in-an-etcd-flag")
    assert "127.0.0.1:2379" in first_cause("cp1", replace(found, failures=found.failures[1:])).message


def test_a_harmless_warning_is_not_quoted_as_an_error():
    log = (LogLine(60, '{"level":"warn","msg":"simple token is not cryptographically signed"}'),)
    cause = first_cause("cp1", Health(failures=(Failure(link="etcd", state="exited", log=log),)))
    golden.check(cause.message, "no error")


def test_no_advice_starts_an_etcd_without_data():
    fix = first_cause("cp1", replace(recorded("stopped-kubelet"), no_etcd_data=True)).fix
    assert fix.split("`")[1::2] == ["systemctl stop kubelet"]


def test_a_node_cannot_add_a_command_to_the_advice():
    found = replace(recorded("changed-address"), addresses={"192.0.2.7": "eth0;reboot"})
    assert "dev INTERFACE`" in first_cause("cp1", found).fix
