"""Shell completion through the real kubectl."""

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from kubectl_upgrade.cli.completion import complete
from tests.support.lab_cache import cached_files
from tests.world.api_server import kubeconfig, serving

_PLAN = Path(__file__).parents[2] / "plans/canary-and-window.yaml"
_NODES = {
    "kind": "NodeList",
    "metadata": {},
    "items": [
        {"metadata": {"name": "cp1", "labels": {"node-role.kubernetes.io/control-plane": ""}}},
        {"metadata": {"name": "w1"}},
    ],
}


@pytest.fixture(scope="module")
def offered(tmp_path_factory: pytest.TempPathFactory) -> Callable[..., list[str]]:
    """The lines that kubectl gives the shell for these words, of which the last is being typed."""
    built = cached_files("kubernetes-v*/kubectl")
    folder = tmp_path_factory.mktemp("bin")
    plugin = folder / "kubectl-upgrade_cp"
    plugin.symlink_to(Path(sys.executable).with_name(plugin.name))
    environment = os.environ | {"PATH": f"{folder}:/usr/bin:/bin", "HOME": str(folder), "KUBECONFIG": ""}
    subprocess.run([plugin, "completion", "install"], env=environment, check=True, capture_output=True)

    def ask(*words: str, kubeconfig: str = "") -> list[str]:
        argv = [str(built[-1]), "__complete", "upgrade-cp", *words]
        env = environment | {"KUBECONFIG": kubeconfig}
        return subprocess.run(argv, env=env, check=True, capture_output=True, text=True).stdout.splitlines()

    return ask


@pytest.mark.parametrize(
    ("words", "lines"),
    [
        (("stat",), ["status\tShow what a run is doing.", ":4"]),
        (("status", "--tls"), ["--tls-server-name\tName that the server's certificate must contain.", ":4"]),
        (("status", "--ssh-to", ""), ["address", "name", ":4"]),
        (("status", "--ssh-to=n"), ["name", ":4"]),
        (("apply", ""), ["yaml", "yml", ":8"]),
        (("apply", "--kubeconfig", ""), [":0"]),
        (("apply", "--backup-to", ""), [":16"]),
        (("apply", str(_PLAN), "--pause-after", "can"), ["canary", ":4"]),
        (("apply", str(_PLAN), "--only", "w1"), ["w1", ":4"]),
        (("plan", "--to", "v1.35"), ["v1.35", ":4"]),
        (("status", "--context", ""), [":4"]),
    ],
)
def test_commands_flags_and_values_are_completed(
    words: tuple[str, ...], lines: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KUBECONFIG", "/nowhere")
    assert complete(list(words)) == lines


def test_checks_are_offered_with_their_purpose() -> None:
    explained, waived = complete(["explain", "cgroup"]), complete(["plan", "--waive", "cgroup"])
    assert explained[0].startswith("cgroup-v1\t")
    assert waived[0].startswith("cgroup-v1=\t")
    assert waived[-1] == ":6"  # no space after it, as the reason follows


def test_kubectl_completes_commands_of_the_plugin(offered: Callable[..., list[str]]) -> None:
    assert offered("stat") == ["status\tShow what a run is doing.", ":4"]
    assert offered("apply", "") == ["yaml", "yml", ":8"]


def test_names_of_nodes_are_completed(offered: Callable[..., list[str]], tmp_path: Path) -> None:
    with serving() as api:
        path = kubeconfig(tmp_path, api.url, {"token": "t"}, "here")
        api.answers = [(200, _NODES)]
        assert offered("abort", "--without", "", kubeconfig=path) == ["cp1\tcontrol plane", "w1\tworker", ":4"]
        annotations = {"upgrade-cp/run": "0123456789abcdef" * 2, "upgrade-cp/since": "2026-12-24T22:00:00Z"}
        lease = {"metadata": {"uid": "u", "resourceVersion": "1", "annotations": annotations}}
        api.answers = [(200, lease | {"spec": {"holderIdentity": "ann@laptop"}})]
        run = "01234567\tstarted by ann@laptop at 2026-12-24T22:00:00Z"
        assert offered("abort", "--run", "", kubeconfig=path) == [run, ":4"]
    assert offered("status", "--context", "", kubeconfig=path) == ["here", ":4"]
    assert offered("abort", "--without", "", kubeconfig=path) == [":4"]  # the API does not answer
