"""The commands of the README upgrade a cluster in the order given."""

import re
import shlex
from pathlib import Path

from kubectl_upgrade.simulation.sample import sample
from tests.cli.program import run_program
from tests.support.guides import commands
from tests.support.simulated_program import connected_to

README = (Path(__file__).parents[2] / "README.md").read_text()
PLUGIN = "kubectl upgrade-cp "
DEMO, *UPGRADE = (
    shlex.split(line.removeprefix(PLUGIN), comments=True) for line in commands(README) if line.startswith(PLUGIN)
)


def test_the_commands_upgrade_a_cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with connected_to(sample(version="v1.36.3", control_planes=1, workers=2), monkeypatch) as model:
        for words in UPGRADE:
            done = run_program(*words, typed="yes\n")
            assert done.returncode == 0, f"{words}\n{done.stderr}"
    assert UPGRADE[0] == ["host-keys"]
    assert model.control_planes[0].static_pods["kube-apiserver"].image.rpartition(":")[2].startswith("v1.37.")


def test_the_demo_types_the_same_commands():
    typed = re.findall(rf"^\$ {PLUGIN}(.+)", run_program(*DEMO, "--pace", "0").stderr, re.MULTILINE)
    assert [shlex.split(line) for line in dict.fromkeys(typed)] == UPGRADE
