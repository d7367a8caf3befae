"""Messages fit a terminal, and the commands in them can still be copied."""

import io
from contextlib import redirect_stderr, redirect_stdout

import pytest

from kubectl_upgrade.checks import CHECKS
from kubectl_upgrade.cli.commands.explain import explain
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.wrapping import wrap_message
from kubectl_upgrade.steps import STEPS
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


def test_a_command_is_indented_less_if_it_then_fits():
    command = "kubectl taint nodes cp1 node-role.kubernetes.io/control-plane:NoSchedule-"
    assert wrap_message(f"        -> run: {command}", 80).splitlines()[-1] == command.rjust(80)


def test_every_explanation_fits_80_columns(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    with redirect_stdout(Terminal()) as terminal:
        for name in ("", *CHECKS, *STEPS):
            explain(name)
    too_wide = [line for line in terminal.getvalue().splitlines() if len(line) > 80]
    assert [line for line in too_wide if not line.lstrip(" (").startswith(("https://", "`"))] == []
