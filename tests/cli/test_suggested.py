"""Commands in messages can be pasted: they ask the cluster that this call has asked."""

import json
import re
import shlex
from pathlib import Path

import pytest

from kubectl_upgrade.cli.app import COMMANDS, command
from kubectl_upgrade.cli.connecting.connection import Connection
from kubectl_upgrade.cli.terminal import suggested
from kubectl_upgrade.cli.terminal.output import as_text, for_display
from kubectl_upgrade.cli.terminal.progress import JsonProgress
from kubectl_upgrade.engine.run_state.events import Note
from kubectl_upgrade.world import RealClock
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


@pytest.mark.parametrize("verb", ["cordon w1", "create clusterrolebinding x", "logs x", "some-plugin x", "-A get pods"])
def test_any_verb_of_kubectl_gets_the_flags(verb: str) -> None:
    assert for_display(f"run `kubectl {verb}`") == f"run `kubectl {FOR_KUBECTL} {verb}`"


@pytest.mark.parametrize("text", ["apt-mark hold kubectl kubelet kubeadm", "/usr/bin/kubectl belongs to x"])
def test_the_package_and_the_binary_are_not_commands(text: str) -> None:
    assert for_display(text) == text


def test_a_line_that_is_printed_again_gets_no_flag_twice() -> None:
    once = for_display("`kubectl upgrade-cp abort`, then kubectl get nodes")
    assert for_display(once) == once


def test_in_data_the_lines_of_a_file_stay_as_they_are() -> None:
    data = json.loads(as_text({"checks": [{"fix": "kubectl get nodes", "diff": ["kubectl get nodes"]}]}, "json"))
    assert data["checks"] == [{"fix": f"kubectl {FOR_KUBECTL} get nodes", "diff": ["kubectl get nodes"]}]


def test_a_suggested_plan_gets_a_file_that_does_not_exist(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name in ("back.yaml", "back-2.yaml"):
        Path(name).touch()
    printed = for_display("back.yaml: `kubectl upgrade-cp rollback -o back.yaml`, `kubectl upgrade-cp apply back.yaml`")
    assert re.findall(r"back\S*yaml", printed) == ["back.yaml", "back-3.yaml", "back-3.yaml"]


def test_json_events_get_the_flags(capsys) -> None:
    JsonProgress(RealClock())(Note("kubectl get nodes"))
    assert f"kubectl {FOR_KUBECTL} get nodes" in json.loads(capsys.readouterr().out).values()
