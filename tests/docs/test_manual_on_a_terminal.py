"""`explain` prints the guides, the reference and the glossary's terms."""

import json
import re
from pathlib import Path

import pytest

from kubectl_upgrade.cli import manual
from kubectl_upgrade.cli.commands.explain import explain

DOCS = Path(__file__).parents[2] / "docs"
PAGES = [f"{part}/{file.stem}" for part in ("guides", "reference") for file in sorted(DOCS.glob(f"{part}/*.md"))]


@pytest.fixture
def explained(capsys):
    def text(name, **flags):
        explain(name, **flags)
        return capsys.readouterr().out

    return text


def test_no_page_loses_a_word_or_has_a_command_wrapped(explained):
    for page in PAGES:
        source = re.sub(r"<!--.*?-->|(?<=\])\([^)]+\)|(?<=```)\w+", "", (DOCS / f"{page}.md").read_text())
        printed = manual.read(page)
        assert set(re.findall(r"\w+", source)) <= set(re.findall(r"\w+", printed)), page
        assert "](" not in printed, page
    commands = re.findall(r"^ {4}\S.*", (DOCS / "guides/recovery.md").read_text(), re.MULTILINE)
    assert max(map(len, commands)) > 120
    assert set(commands) <= set(explained("guides/recovery").splitlines())


def test_every_link_to_another_page_can_be_followed():
    linked = {name for page in manual.titles() for name in re.findall(r"\(`explain ([\w/-]+)`\)", manual.read(page))}
    assert len(linked) > 100
    assert [name for name in sorted(linked) if not manual.read(name)] == []


def test_a_section_has_its_subsections_and_ends_at_the_next_one(explained):
    text = explained("guides/rollback/backups")
    assert text.startswith("## Backups\n")
    assert "### Scheduled backups" in text
    assert "## External etcd" not in text


def test_a_comment_in_an_example_is_not_a_heading(explained):
    assert "longhorn-system" in explained("guides/hooks/around-each-drain")


def test_a_row_of_a_table_names_its_columns(explained):
    assert "- Command: `validate`\n  Its question: " in explained("guides/production/kinds-of-dry-run")


@pytest.mark.parametrize(
    ("typed", "name"),
    [
        ("troubleshooting", "guides/troubleshooting"),
        ("docs/guides/install.md#uninstall", "guides/install/uninstall"),
        ("SECURITY.md", "security"),
        ("docs/updating.md#security-notices", "updating/security-notices"),
    ],
)
def test_short_names_and_paths_lead_to_the_page(explained, typed, name):
    assert explained(typed) == explained(name)


def test_no_two_pages_have_the_same_short_name():
    assert len({page.rpartition("/")[2] for page in manual.titles()}) == len(manual.titles())


def test_a_stage_is_not_hidden_by_a_page_of_its_name(explained):
    assert explained("prepare").startswith("prepare (stage)")


def test_every_term_of_the_glossary_is_explained(explained):
    terms = re.findall(r"^\| ([a-z ]+) \|", (DOCS / "reference/glossary.md").read_text(), re.MULTILINE)
    assert {"hop", "fence", "campaign", "digest", "health gate"} <= set(terms)
    for term in terms:
        name = term.replace(" ", "-")
        assert re.match(rf"{name} \((term|stage|check)\)", explained(name))


def test_a_page_is_available_as_json(explained):
    (page,) = json.loads(explained("guides/install/uninstall", output="json"))
    assert page["kind"] == "page"
    assert "pipx uninstall" in page["what"]
