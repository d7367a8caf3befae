"""Follows docs/guides/first-upgrade.md, and compares the output in that guide with the real one.

To record the output again, run this file with `--update-golden`.
"""

import json
import os
import re
import shlex
import sys
from pathlib import Path

import pytest

from bench.upgrade import workload
from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.effects import recording
from tests.lab.until import until
from tests.support.guides import GUIDES, commands, section
from tests.support.prompts import answer_on_a_terminal
from tests.support.transcripts import COLUMNS, ROWS, check_transcripts, left_on_the_screen

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "The commands of the first guide upgrade a cluster, and print what that guide shows.",
    "nodes": ["1+1"],
    "versions": "v1.33 to v1.34",
    "alone": True,
}

PAGE = "first-upgrade.md"
PROGRAM = Path(sys.executable).with_name("kubectl-upgrade_cp")
# What the guide leaves out, and what it has instead
OMITTED = (
    # lines that only some runs print
    (r"^(gathering facts|waiting for |A delayed request|[\d:]{8}  (\w+: )?waiting |[\d:]{8}  the API ).*\n", ""),
    (r"^  info  .*\n(        -> .*\n)?", ""),
    # prepare and apply repeat the findings of plan
    (r"\A(?!checking|Upgrade of)(.*\n)*?\n", "…\n"),
    # details of plan, show, prepare and apply, in this order
    (r"^(        -> the plan first|note: |1 control plane, |review it:|prepare it:|run it:).*\n", "…\n"),
    (r"^Waivers(.*\n)*", "…\n"),
    (r"^Changes for (.*\n)*?(?=ready )", "…\n"),
    (r"^drain forecast: (.*\n)*?(?=all )", "…\n"),
    (r"^This upgrades .*\n", "…\n"),
    (r"^[\d:]{8}  estimated (.*\n)*?(?=.*\n.*/first-control-plane)", "…\n"),
    (r"^.*/clean-up: (.*\n)*?(?=lab is at)", "…\n"),
    (r"^Backups stay (.*\n)*?(?=Upgraded )", "…\n"),
    (r"(…\n)+", "…\n"),
)


@pytest.fixture
def cluster():
    with new_cluster("the first guide", 1, 1, has_endpoint=False, **DOWNLOADED_HOP) as lab:
        pause = lab.run("cp1", "grep -o 'registry.k8s.io/pause:[0-9.]*' /etc/containerd/config.toml").out.strip()
        deployment = json.dumps(workload.objects(pause, 2)[workload.DEPLOYMENTS]).replace(workload.NAME, "web")
        lab.api.must("POST", workload.DEPLOYMENTS, json.loads(deployment))
        until("web", workload.LIMIT, lambda: workload.away(lab.api.get(f"{workload.DEPLOYMENTS}/web")))
        yield lab


def test_the_guide_shows_what_its_commands_print(cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    environment = {
        "KUBECONFIG": cluster.kubeconfig,
        "UPGRADE_CP_SSH_CONFIG": cluster.ssh_config,
        "XDG_STATE_HOME": tmp_path / "state",
        "TERM": "xterm",
        "COLUMNS": COLUMNS,
        "LINES": ROWS,
    }
    screens = {}
    for step in ("3.", "4.", "5.", "6."):
        (command,) = commands(section(PAGE, step))
        name, *arguments = shlex.split(command.removeprefix("kubectl upgrade-cp "))
        if name == "prepare":
            recording.applying(cluster, Path("p.yaml").read_bytes())
        screens[name] = _type([PROGRAM, name, *arguments], environment)
        recording.save_requests(cluster)
    kubelets = {node["status"]["nodeInfo"]["kubeletVersion"] for node in cluster.api.get("/api/v1/nodes")["items"]}
    assert kubelets == {"v1.34.3"}
    check_transcripts(GUIDES / PAGE, screens, excerpt)


def _type(words, environment):
    """Run a command on a terminal, confirm it, and return the text that it leaves there."""
    unset = [f"--unset={name}" for name in os.environ if name.startswith("UPGRADE_CP_")]
    variables = [f"{name}={value}" for name, value in environment.items()]
    resized = ["sh", "-c", f'stty cols {COLUMNS} rows {ROWS}; exec "$@"', "sh"]
    code, shown = answer_on_a_terminal([*resized, "env", *unset, *variables, *words], b"to continue: ", "yes\n")
    text = left_on_the_screen(shown)
    sys.stdout.write(f"$ {shlex.join(map(str, words))}\n{text}")
    assert code == 0
    return text


def excerpt(text):
    for pattern, replacement in OMITTED:
        text = re.sub(pattern, replacement, text, flags=re.MULTILINE)
    return text
