"""Messages fit a terminal, and the commands in them can still be copied."""

from __future__ import annotations

import io
from contextlib import redirect_stderr

import pytest

from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.wrapping import wrap_message
from tests.support.terminal import Terminal

PROSE = "kubeadm and kubectl and ssh are well-known words " * 4 + "too"


@pytest.mark.parametrize("lead", ["", "error: ", "   -> ", "12:00:00  "])
def test_only_a_terminal_gets_wrapped_lines(lead, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    terminal, pipe = Terminal(), io.StringIO()
    for stream in terminal, pipe:
        with redirect_stderr(stream):
            notify(lead + PROSE)
    lines = terminal.getvalue().splitlines()
    assert pipe.getvalue() == f"{lead}{PROSE}\n"
    assert " ".join(line[len(lead) :] for line in lines) == PROSE
    assert max(map(len, lines)) <= 80


@pytest.mark.parametrize(
    "command",
    [
        f"kubectl upgrade-cp apply 'a, b.yaml' --digest sha256:{'0' * 64}",
        "`ip address add 192.0.2.1 dev eth0`",
        'kubeadm token create --certificate-key "$(cat key | tail -n 1)"',
        "echo 'ops ALL=(ALL) NOPASSWD: ALL' | sudo tee /etc/sudoers.d/ops",
        "ssh-copy-id -o ProxyJump=bastion ops@192.0.2.1",
    ],
)
def test_a_command_stays_on_one_line_at_every_width(command):
    for columns in range(40, 121):
        lines = wrap_message(f"{PROSE}: {command}; {PROSE}", columns).splitlines()
        assert any(command in line for line in lines)
        assert {line for line in lines if len(line) > columns} <= {f"{command};"}
