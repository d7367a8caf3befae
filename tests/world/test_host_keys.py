"""`host-keys` with a real ssh and sshd: only a person's answer on a terminal adds a key."""

from __future__ import annotations

import os
import pty
import subprocess
import sys

import pytest

from tests.support import golden
from tests.support.local_node import Sshd
from tests.support.output import lines_with

MAIN = "from kubectl_upgrade.cli.main import main; main()"
QUESTION = b"Are you sure you want to continue connecting"


def _on_a_terminal(command: list[str], answer: str) -> tuple[int, str]:
    """Run the command and answer each question of ssh. Returns the exit code and what the terminal showed."""
    ours, theirs = pty.openpty()
    process = subprocess.Popen(["setsid", "--wait", "--ctty", *command], stdin=theirs, stdout=theirs, stderr=theirs)
    os.close(theirs)
    shown, answered = b"", 0
    with process, os.fdopen(ours, "r+b", buffering=0) as terminal:
        try:
            while chunk := terminal.read(4096):
                shown += chunk
                if shown.count(QUESTION) > answered:
                    terminal.write(f"{answer}\n".encode())
                    answered += 1
        except OSError:  # Linux reports a closed terminal as an error
            pass
        return process.wait(), shown.decode()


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


def test_an_answer_from_a_pipe_does_not_count(sshd: Sshd, command: list[str]) -> None:
    done = subprocess.run(command, input="yes\n", capture_output=True, text=True, check=False)
    assert (done.returncode, sshd.known_hosts.read_text()) == (6, "")
    golden.check(done.stderr, "cp1", "known_hosts")
