"""`host-keys` with a real ssh and sshd: only a person's answer on a terminal adds a key."""

import subprocess
import sys

import pytest

from tests.support import golden
from tests.support.local_node import Sshd
from tests.support.output import lines_with
from tests.support.prompts import answer_on_a_terminal

MAIN = "from kubectl_upgrade.cli.main import main; main()"
QUESTION = b"Are you sure you want to continue connecting"


def _on_a_terminal(command, answer):
    return answer_on_a_terminal(command, QUESTION, f"{answer}\n")


@pytest.fixture
def command(sshd: Sshd, api, options) -> list[str]:
    status = {"addresses": [{"type": "InternalIP", "address": "127.0.0.1"}], "nodeInfo": {"kubeletVersion": "v1.36.3"}}
    node = {"metadata": {"name": "cp1", "uid": "1"}, "spec": {}, "status": status}
    api.answers = [(200, {"metadata": {}, "items": [node]})]
    sshd.known_hosts.write_text("")
    flags = ["--kubeconfig", str(options.kubeconfig), "--ssh-config", str(sshd.config)]
    return [sys.executable, "-c", MAIN, "host-keys", *flags]


def test_a_confirmed_key_is_added(sshd: Sshd, command: list[str]) -> None:
    listed = subprocess.run(["ssh-keygen", "-lf", sshd.config.with_name("host.pub")], capture_output=True, check=True)
    code, shown = _on_a_terminal(command, "yes")
    assert code == 0, shown
    assert "cp1 (127.0.0.1), 1 of 1:" in shown
    assert listed.stdout.decode().split()[1] in shown
    assert sshd.config.with_name("host.pub").read_text().split()[1] in sshd.known_hosts.read_text()


def test_a_rejected_key_is_not_added_whatever_the_configuration_says(sshd: Sshd, command: list[str]) -> None:
    assert "StrictHostKeyChecking no" in sshd.config.read_text()
    code, shown = _on_a_terminal(command, "no")
    assert (code, sshd.known_hosts.read_text()) == (6, "")
    golden.check_lines(shown, "reached")


def test_a_changed_key_is_not_replaced(sshd: Sshd, command: list[str]) -> None:
    other = f"[127.0.0.1]:{sshd.port} {sshd.config.with_name('login.pub').read_text()}"
    sshd.known_hosts.write_text(other)
    code, shown = _on_a_terminal(command, "yes")
    assert (code, sshd.known_hosts.read_text()) == (6, other)
    assert lines_with(shown, "host key differs", "known_hosts")
    assert QUESTION.decode() not in shown


@pytest.fixture
def vagrant(sshd, command, tmp_path, monkeypatch):
    """The command, with a configuration as `vagrant ssh-config` prints it."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "my 100% state"))
    entry = (
        f"  HostName 127.0.0.1\n  User root\n  Port {sshd.port}\n  UserKnownHostsFile /dev/null\n"
        f"  StrictHostKeyChecking no\n  PasswordAuthentication no\n  IdentityFile {sshd.config.with_name('login')}\n"
        "  IdentitiesOnly yes\n  LogLevel FATAL\n"
    )
    sshd.config.write_text("\n".join(f"Host {name}\n{entry}" for name in ("cp1", "master", "cp1.teleport.example")))
    return command


@pytest.mark.parametrize("flags", ["{name}.teleport.example", "name --ssh-jump root@master"])
def test_a_key_that_the_configuration_would_discard_is_kept_and_verified(sshd, vagrant, flags, tmp_path):
    command = [*vagrant, "--ssh-to", *flags.split()]
    assert _on_a_terminal(command, "no")[0] == 6
    code, shown = _on_a_terminal(command, "yes")
    assert code == 0, shown

    host_key, other = (sshd.config.with_name(name).read_text().split()[1] for name in ("host.pub", "login.pub"))
    for file in tmp_path.glob("*/upgrade-cp/known-hosts-*/*"):
        file.write_text(file.read_text().replace(host_key, other))
    code, shown = _on_a_terminal(command, "yes")
    assert code == 6
    assert lines_with(shown, "host key differs", "known-hosts-"), shown


def test_an_answer_from_a_pipe_does_not_count(sshd: Sshd, command: list[str]) -> None:
    done = subprocess.run(command, input="yes\n", capture_output=True, text=True, check=False)
    assert (done.returncode, sshd.known_hosts.read_text()) == (6, "")
    # a slow machine first reports its progress
    golden.check(done.stderr[done.stderr.index("error:") :], "cp1", "known_hosts")
