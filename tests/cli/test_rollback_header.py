"""The header of a rollback plan says how it was generated."""

import pytest

from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.world import simulated_world
from tests.cli.program import run_program
from tests.support.rollback import upgraded


@pytest.mark.slow
def test_the_header_names_the_flags_except_those_of_the_connection(monkeypatch):
    operator, _, _ = loop.run(upgraded(1, 1))
    monkeypatch.setattr(Connection, "world", lambda _: simulated_world(operator.model, operator.folder))
    done = run_program("rollback", "--no-trial", "--ssh-user=ann", "--max-unavailable=2")
    assert done.returncode == 0, done.stderr
    assert "upgrade-cp rollback --no-trial --max-unavailable 2\n" in done.stdout


@pytest.mark.slow
def test_a_blocked_rollback_and_the_list_of_backups_end_normally(monkeypatch):
    operator, _, _ = loop.run(upgraded(1, 1))
    operator.model.withdrawn.add("all")
    monkeypatch.setattr(Connection, "world", lambda _: simulated_world(operator.model, operator.folder))
    done = run_program("rollback")
    assert (done.returncode, "packages-offered" in done.stderr) == (4, True), done.stderr
    done = run_program("backups")
    assert (done.returncode, "cp1" in done.stdout) == (0, True), done.stderr
