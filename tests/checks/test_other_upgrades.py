"""Other upgrades, and what earlier runs have left."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks import blockers, run_checks
from kubectl_upgrade.checks.base import CheckContext, Level
from kubectl_upgrade.model.host.packages import Packages
from kubectl_upgrade.model.host.system import KeptDirectory
from kubectl_upgrade.model.run.node_records import RunRecord, UnitRecord
from tests.support import golden
from tests.support.checks import TARGET, findings_of, found, messages_of, with_host, with_system
from tests.support.sample_facts import sample_facts


@pytest.mark.repeated
@pytest.mark.parametrize(
    "label",
    [
        "upgrade-cp.node-restriction.kubernetes.io/run",
        "kubeone.io/upgrade-in-process",
        "kubeone.io/upgrade-in-progress",
    ],
)
def test_marked_nodes_block_unless_forced(label: str) -> None:
    facts = sample_facts(nodes={"cp2": {"labels": {label: ""}}})
    assert label in messages_of(facts, "no-upgrade-in-process")[0]
    assert blockers(run_checks(facts, CheckContext(TARGET)))
    assert not blockers(run_checks(facts, CheckContext(TARGET), {"no-upgrade-in-process"}))


def test_a_run_is_not_stopped_by_its_own_labels() -> None:
    label = "upgrade-cp.node-restriction.kubernetes.io/run"
    facts = sample_facts(nodes={"cp2": {"labels": {label: "12345678"}}})
    assert messages_of(facts, "no-upgrade-in-process", short_run_id="12345678") == []
    assert len(messages_of(facts, "no-upgrade-in-process", short_run_id="87654321")) == 1


def test_another_runs_fence_blocks_even_when_forced() -> None:
    held = RunRecord(run="12345678" * 4, epoch=2, owner="0" * 16, units=())
    facts = with_host(sample_facts(), "cp2", run=held)
    (found,) = blockers(run_checks(facts, CheckContext(TARGET), {"no-upgrade-in-process"}))
    golden.check(str(found), "12345678", "cp2")
    assert "abort --run 12345678 PLAN" in str(found)
    assert not blockers(run_checks(facts, CheckContext(TARGET, "12345678")))


OTHER = "0123456789abcdef" * 2


def test_leftover_folders_of_a_run_are_reported() -> None:
    kept = (KeptDirectory(run=OTHER, holds=False), KeptDirectory(run="f" * 32, holds=True))
    facts = with_system(sample_facts(), "w1", kept=kept)
    golden.check(found(facts, "leftovers"), OTHER, "01234567", "ffffffff")
    assert [level for level, _ in found(facts, "leftovers", short_run_id="ffffffff")] == ["info"]


@pytest.mark.parametrize("family", ["apt", "dnf"])
def test_holds_that_were_lost_are_put_back_in_the_familys_way(family: str) -> None:
    facts = with_system(sample_facts(), "w1", kept=(KeptDirectory(run="f" * 32, holds=True),))
    packages = Packages(family=family, repository="none", held=(), installed={})
    (finding,) = findings_of(with_host(facts, "w1", packages=packages), "leftovers")
    golden.check(finding.fix)


def test_a_running_action_without_a_fence_blocks() -> None:
    unit = UnitRecord(
        unit="upgrade-cp-01234567-0123456789ab-1", state="running", exit_code=None, started=0, action=("kubeadm-apply",)
    )
    record = RunRecord(run="", epoch=0, owner="", units=(unit, replace(unit, state="exited", exit_code=0)))
    facts = with_host(sample_facts(), "cp1", run=record)
    (finding,) = findings_of(facts, "leftovers")
    assert finding.level is Level.BLOCKER
    assert not finding.waivable
    golden.check(finding.message, "01234567", "kubeadm-apply")
    # with a fence it belongs to that run, which the check no-upgrade-in-process reports
    assert found(with_host(facts, "cp1", run=replace(record, run=OTHER)), "leftovers") == []
