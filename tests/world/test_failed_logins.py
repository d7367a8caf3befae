"""A failed login is reported once for all nodes that share its cause, with its fix."""

import sys
from dataclasses import replace

import pytest

from kubectl_upgrade.checks import blockers
from kubectl_upgrade.cli.terminal.findings import print_check_results
from kubectl_upgrade.model.errors import AccessError
from kubectl_upgrade.model.versions import RequestedVersion
from kubectl_upgrade.operations.plan import check_upgrade, plan_upgrade
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.simulation import loop
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.ssh.errors import login_error
from kubectl_upgrade.world.ssh.options import SshOptions
from tests.support import golden

DENIED = "ops@{}: Permission denied (publickey,password).\r\n"
UNKNOWN = "No ED25519 host key is known for {} and you have requested strict checking.\r\n"


class FailingLogins:
    def __init__(self, nodes, errors):
        self.nodes, self.errors = nodes, errors

    async def probe(self, machine, facts):
        if stderr := self.errors.get(machine.name):
            raise login_error(machine, "gathering facts", stderr.format(machine.address), SshOptions(user="ops"))
        return await self.nodes.probe(machine, facts)


def checked(to="", **errors):
    async def check():
        world = simulated_world(sample(1, 7, "v1.35.4"))
        requested = RequestedVersion.parse(to) if to else RequestedVersion()
        return await check_upgrade(replace(world, nodes=FailingLogins(world.nodes, errors)), requested)

    return loop.run(check())


@pytest.mark.parametrize("to", ["", "v1.37.3"])
def test_a_control_plane_that_cannot_list_its_versions_gives_the_exit_code_for_access(to):
    with pytest.raises(AccessError) as caught:
        plan_upgrade(checked(to, cp1=DENIED, w1=DENIED, w2=UNKNOWN))
    assert caught.value.exit_code == 6
    golden.check([caught.value.message, caught.value.fix], "cp1, w1", "ssh-copy-id ops@192.0.2.11", "host-keys")


def test_with_a_version_it_stays_a_blocker():
    found = blockers(checked("v1.36.3", cp1=DENIED).check_results)
    assert ("nodes-reachable", "cp1") in [(one.check, one.finding.node) for one in found]


def test_workers_are_blockers_in_the_plan_and_share_one_line(capsys):
    workers = [f"w{number}" for number in range(1, 8)]
    result = checked(**dict.fromkeys(workers, DENIED))
    assert [one.finding.node for one in blockers(result.check_results)] == workers
    assert load_checked(write(plan_upgrade(result)).encode(), "p.yaml").hops
    print_check_results(result.check_results, sys.stdout)
    printed = capsys.readouterr().out
    assert printed.count("authentication failed") == 1
    golden.check_lines(printed, "authentication failed")
    golden.check_lines(printed, "ssh-copy-id")


def test_a_jump_host_that_wants_a_password_is_not_mistaken_for_the_node():
    stderr = DENIED.format("bastion") + "kex_exchange_identification: Connection closed by remote host\r\n"
    assert not login_error(Machine("w1", "192.0.2.1"), "looking", stderr, SshOptions(jump="bastion")).command


@pytest.mark.parametrize(("destination", "suggested"), [("address", True), ("name", False)])
def test_a_configuration_that_lists_names_gets_its_flag(tmp_path, destination, suggested):
    (tmp_path / "config").write_text("Host w1\r\n  HostName 127.0.0.1\r\n")
    options = SshOptions(config=tmp_path / "config", destination=destination)
    assert ("--ssh-to name" in login_error(Machine("w1", "192.0.2.1"), "looking", UNKNOWN, options).fix) == suggested


@pytest.mark.parametrize(
    ("text", "suggested"),
    [
        ("Host cp1 w1 w2\n  User ops\n", True),
        ("Host w*\n  ProxyJump bastion\n", True),
        ("Host=w1\n  Port 2222\n", True),
        ('Host "w1"\n  IdentityFile /keys/w1\n', True),
        ("Match originalhost w?\n  HostName %h.example.org\n", True),
        ("Include DIRECTORY/nodes\n", True),
        ("Host w1 192.0.2.1\n  User ops\n", False),
        ("Host w1\n  HostName 192.0.2.1\n", False),
        ("Host w* !w1\n  User ops\n", False),
        ("Host 192.0.2.*\n  User ops\n", False),
        ("Host *\n  User ops\n  ControlPath /tmp/%C\n", False),
        ("Host w1\n  NoSuchKeyword yes\n", False),
    ],
)
def test_the_flag_is_suggested_if_ssh_would_log_in_differently_by_name(tmp_path, text, suggested):
    (tmp_path / "nodes").write_text("Host w1\n  User ops\n")
    (tmp_path / "config").write_text(text.replace("DIRECTORY", str(tmp_path)))
    fix = login_error(Machine("w1", "192.0.2.1"), "looking", UNKNOWN, SshOptions(config=tmp_path / "config")).fix
    assert ("--ssh-to name" in fix) == suggested


def test_the_advice_for_a_dead_node_begins_with_that_node(tmp_path):
    (tmp_path / "config").write_text("Host w1\n  User ops\n")
    stderr = "ssh: connect to host 192.0.2.1 port 22: No route to host\r\n"
    fix = login_error(Machine("w1", "192.0.2.1"), "looking", stderr, SshOptions(config=tmp_path / "config")).fix
    assert fix.index("the node is up") < fix.index("If no node") < fix.index("--ssh-to name")
