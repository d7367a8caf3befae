"""The benchmark of the commands that need no cluster."""

import pytest
from typer.main import get_command

from bench.commands.__main__ import COMMANDS, COMMANDS_WITHOUT_INPUT, main
from kubectl_upgrade.cli.app import app

NEED_A_CLUSTER = {"plan", "prepare", "apply", "status", "abort", "rollback", "backups", "check", "host-keys"}


def test_every_command_that_needs_no_cluster_is_measured():
    commands = set(get_command(app).list_commands(None)) - NEED_A_CLUSTER - {"download", "completion"}
    assert commands <= {command.split()[0] for command in (*COMMANDS, *COMMANDS_WITHOUT_INPUT)}


@pytest.mark.slow
def test_the_inputs_are_accepted(capsys):
    main(["--workers", "3", "--seed", "1", "--only", "validate fleet", "diff", "runs output"])
    rows = capsys.readouterr().out.splitlines()[2:]
    assert [row.endswith(" MiB |") for row in rows] == [True] * 3
