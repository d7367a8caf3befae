"""A risky edit of a plan shows on the first screen of its review, in every format."""

import json
import re
from pathlib import Path

import pytest
from markdown_it import MarkdownIt
from typer.testing import CliRunner

from kubectl_upgrade.cli.app import app
from tests.support.html import Seen
from tests.support.plan_edits import EDITS

PLAN = Path(__file__).parents[2] / "plans" / "three-control-planes.yaml"
SCREEN = 40  # lines


def show(text, form):
    done = CliRunner().invoke(app, ["show", "-", "-o", form], input=text)
    assert done.exit_code == 0, done.exception
    return done.stdout


def first_screen(text, form):
    """Everything before the steps."""
    return show(text, form).partition("<details>" if form == "markdown" else "\nStages (")[0]


@pytest.mark.slow
@pytest.mark.parametrize("name", EDITS)
def test_a_risky_edit_is_on_the_first_screen_in_every_format(name):
    text = EDITS[name].text()
    data = json.loads(show(text, "json"))
    said = [data["title"], *data["warnings"], *data["summary"].values(), *(one["what"] for one in data["departures"])]
    fixes = [finding["fix"] for finding in data["findings"]]
    for expected in (*EDITS[name].warnings, *EDITS[name].words):
        assert any(expected in line for line in (*said, *fixes)), (expected, said)

    markdown, terminal = first_screen(text, "markdown"), first_screen(text, "text")
    page = re.sub(r"</?code>", "", MarkdownIt("commonmark").enable("table").render(markdown))
    rendered = "\n".join(Seen(page).texts).replace("→", "->")
    for line in said:
        assert line in terminal
        assert line.replace("`", "") in rendered
    assert max(len(screen.splitlines()) for screen in (markdown, terminal)) <= SCREEN


def test_warnings_come_directly_after_the_title():
    text = EDITS["backup removed"].text()
    assert show(text, "text").splitlines()[3].startswith("WARNING: The upgrade to v1.37.3 cannot be rolled back")
    assert show(text, "markdown").splitlines()[2] == "> [!WARNING]"


def test_a_generated_plan_has_no_warning_and_says_what_it_keeps():
    data = json.loads(show(PLAN.read_text(), "json"))
    assert (data["warnings"], data["departures"]) == ([], [])
    assert data["summary"]["edited"].startswith("no")
    assert data["summary"]["data"].startswith("kept")
    assert data["summary"]["rollback"].startswith("possible to v1.36.3")


def test_documented_json_keys_stay():
    data = json.loads(show(PLAN.read_text(), "json"))
    assert {"cluster", "from", "to", "digest", "findings", "waivers", "leftBehind", "stages"} <= data.keys()
    assert {"title", "action"} <= data["stages"][0]["parts"][0]["steps"][0].keys()
