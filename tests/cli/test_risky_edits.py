"""A risky edit of a plan shows on the first screen of its review, in every format."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
from markdown_it import MarkdownIt
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import app
from tests.support.html import Seen

PLAN = Path(__file__).parents[2] / "plans" / "three-control-planes.yaml"
SCREEN = 40  # lines
WAIVER = 'waivers:\n- {check: drain, reason: drains take too long, until: "2099-12-31"}\n'


def without_stage(name):
    return rf"(  #.*\n)+  - stage: {name}\n(    .*\n)+", ""


# name → replacements by regular expressions, and what the first screen has to say
EDITS = {
    "delete the backup stage": (
        [without_stage("backup")],
        ["cannot be rolled back", "stage backup", "v1.37.3/backup removed"],
    ),
    "back up only one control plane": (
        [(r"(stage: backup\n    targets: )\[.*", r"\1[cp1]")],
        ["cannot be rolled back", "targets: cp1, cp2, cp3 -> cp1"],
    ),
    "delete unmanaged pods": (
        [("unmanagedPods: stop", "unmanagedPods: delete")],
        ["Drains delete pods that have no controller", "unmanagedPods: stop -> delete"],
    ),
    "give drains five seconds, then skip the worker": (
        [
            (r"(drain-node, with: \{timeoutSeconds: )900", r"\g<1>5"),
            (r"(?s)(stage: workers\n.*?onTimeout: )stop", r"\1skip-node"),
        ],
        ["timeout 5 s, then a worker is skipped", "timeoutSeconds: 900 -> 5", "onTimeout: stop -> skip-node"],
    ),
    "upgrade all workers at once and tolerate their failure": (
        [("maxUnavailable: 10%", "maxUnavailable: 100%\n    maxFailures: 3")],
        ["All 3 nodes of the pool workers may be unavailable", "maxUnavailable: 10% -> 100%", "maxFailures: 0 -> 3"],
    ),
    "delete the trial and the test pod": (
        [without_stage("trial"), (r".*do: (try-pod|take-pod-baseline).*\n", "")],
        ["stage trial", "step try-pod", "step take-pod-baseline"],
    ),
    "waive and delete all drains": (
        [(r"(?m)^(?=availability:)", WAIVER), (r".*do: (drain|uncordon)-node.*\n", "")],
        ["on nodes that were not drained", "drain until 2099-12-31 (drains take too long)", "step drain-node"],
    ),
    "delete the workers' stage": (
        [without_stage("workers")],
        ["These nodes do not reach v1.37.3: w1, w2, w3", "stage workers"],
    ),
    "skip the etcd patch upgrade and delete the warning about it": (
        [without_stage("prepare-etcd"), without_stage("etcd-members"), (r"- check: etcd-minimum\n(  .*\n)+", "")],
        ["stage etcd-members", "preflight changed"],
    ),
    "skip kubeadm's preflight checks and delete the checksums": (
        [(r".*do: kubeadm-preflight.*\n", ""), (r"(?s)# Checksums of this plan.*", "")],
        ["step kubeadm-preflight", "unknown: the file has no checksums"],
    ),
}


def edited(name):
    text = PLAN.read_text()
    for pattern, replacement in EDITS[name][0]:
        text, count = re.subn(pattern, replacement, text)
        assert count, pattern
    return text


def show(text, form):
    done = CliRunner().invoke(app, ["show", "-", "-o", form], input=text)
    assert done.exit_code == 0, done.exception
    return done.stdout


def first_screen(text, form):
    """Everything before the steps."""
    return show(text, form).partition("<details>" if form == "markdown" else "\nSteps (")[0]


@pytest.mark.parametrize("name", EDITS)
def test_a_risky_edit_is_on_the_first_screen_in_every_format(name):
    text = edited(name)
    data = json.loads(show(text, "json"))
    said = [data["title"], *data["warnings"], *data["summary"].values(), *(one["what"] for one in data["departures"])]
    for expected in EDITS[name][1]:
        assert any(expected in line for line in said), (expected, said)

    markdown, terminal = first_screen(text, "markdown"), first_screen(text, "text")
    rendered = "\n".join(Seen(MarkdownIt("commonmark").enable("table").render(markdown)).texts).replace("→", "->")
    for line in said:
        assert line in terminal
        assert line in rendered
    assert max(len(screen.splitlines()) for screen in (markdown, terminal)) <= SCREEN


def test_warnings_come_directly_after_the_title():
    text = edited("delete the backup stage")
    assert show(text, "text").splitlines()[3].startswith("WARNING: The upgrade to v1.37.3 cannot be rolled back")
    assert show(text, "markdown").splitlines()[2] == "> [!WARNING]"


def test_a_generated_plan_has_no_warning_and_shows_its_destructive_default():
    data = json.loads(show(PLAN.read_text(), "json"))
    assert (data["warnings"], data["departures"]) == ([], [])
    assert data["summary"]["edited"].startswith("no")
    assert "emptyDir data is deleted" in data["summary"]["drains"]
    assert data["summary"]["rollback"].startswith("possible to v1.36.3")


def test_released_json_keys_stay():
    data = json.loads(show(PLAN.read_text(), "json"))
    assert {"cluster", "from", "to", "digest", "findings", "waivers", "leftBehind", "stages"} <= data.keys()
    assert {"title", "action"} <= data["stages"][0]["parts"][0]["steps"][0].keys()
