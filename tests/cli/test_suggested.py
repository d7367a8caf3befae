"""Commands in messages can be pasted: they ask the cluster that this call has asked."""

from __future__ import annotations

import shlex
from pathlib import Path

import pytest

from kubectl_upgrade.cli.app import COMMANDS, command
from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.terminal import suggested
from kubectl_upgrade.cli.terminal.output import for_display
from tests.support import golden

TYPED = Connection(context="prod eu", ssh_to="name", ssh_config=Path("lab/ssh"), as_group=["a", "b"], level=6)
FOR_KUBECTL = "--context 'prod eu' --as-group a --as-group b"
FOR_US = f"{FOR_KUBECTL} --ssh-config lab/ssh --ssh-to name"


@pytest.fixture(autouse=True)
def _typed(_no_flags_typed: None) -> None:
    suggested.remember(TYPED)


@pytest.mark.parametrize(
    ("told", "printed"),
    [
        ("`kubectl upgrade-cp abort`, then plan", "abort"),
        ("kubectl upgrade-cp apply 'my p.yaml'", "p.yaml"),
        ("kubectl get nodes   # Ready?", "Ready"),
        ("kubectl patch validatingwebhookconfiguration/policy -p {}", "patch"),
        ("`kubectl -n kube-system edit cm x`", "-n"),
        ("`kubectl upgrade-cp explain quorum`", "`kubectl upgrade-cp explain quorum`"),
        ("kubectl stays at v1.36, as kubectl is not upgraded", "v1.36"),
    ],
)
def test_a_suggested_command_gets_the_flags_of_this_call(told: str, printed: str) -> None:
    golden.check(for_display(told), printed)


@pytest.mark.parametrize("name", COMMANDS)
def test_every_suggested_command_accepts_what_is_added(name: str) -> None:
    words = shlex.split(for_display(f"kubectl upgrade-cp {name}"))[3:]
    known = {flag for parameter in command(name).params for flag in parameter.opts}
    assert {word for word in words if word.startswith("--")} <= known


def test_no_secret_is_added() -> None:
    suggested.remember(Connection(token="sesame open", proxy_url="http://me:sesame@proxy"))  # noqa: S106 - made up
    assert "sesame" not in for_display("kubectl upgrade-cp status, kubectl get nodes")
    assert "--token TOKEN" in for_display("kubectl get nodes")


def test_without_flags_nothing_is_added() -> None:
    suggested.remember(Connection())
    assert for_display("kubectl upgrade-cp abort") == "kubectl upgrade-cp abort"


def test_secrets_in_urls_become_placeholders() -> None:
    suggested.remember(Connection(server="https://me:sesame@api", binaries_url="https://mirror/q7Zx91LmT4vB0aKe/k8s"))
    assert shlex.split(for_display("kubectl upgrade-cp status"))[4::2] == [
        "https://USER:PASSWORD@api",
        "https://mirror/TOKEN/k8s",
    ]
