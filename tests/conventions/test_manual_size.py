"""The manual stays short enough to be read in one sitting. Words are counted as `wc -w` counts them."""

from pathlib import Path

import pytest

from tools import checks_page, commands_page, library_index, rules_page, steps_page
from tools.proof.page import GENERATED

ROOT = Path(__file__).parents[2]
# Other directories hold only what is built or installed, such as .venv and site.
SOURCES = (
    "bench",
    "docs",
    "krew",
    "kubectl_upgrade",
    "plans",
    "release",
    "schemas",
    "tests",
    "tools",
    ".ci",
    ".github",
)
GENERATED_PAGES = {tool.PUBLISHED for tool in (checks_page, commands_page, library_index, rules_page, steps_page)}
TO_PRODUCTION = ("README.md", "docs/guides/install.md", "docs/guides/first-upgrade.md", "docs/guides/production.md")
ADVICE = "Say fewer things, or move details beside the code that implements them."


@pytest.fixture(scope="module")
def pages():
    return {*ROOT.glob("*.md"), *(page for source in SOURCES for page in (ROOT / source).rglob("*.md"))}


def handwritten_words(text):
    return len(GENERATED.sub("", text).split())


def test_there_are_few_pages(pages):
    assert pages > GENERATED_PAGES
    assert len(pages) <= 35, "Add to the page that has this topic."


def test_the_manual_is_short(pages):
    assert sum(handwritten_words(page.read_text()) for page in pages - GENERATED_PAGES) <= 40_000, ADVICE


def test_the_path_from_installation_to_production_is_short():
    assert sum(handwritten_words((ROOT / page).read_text()) for page in TO_PRODUCTION) <= 6_000, ADVICE


def test_only_generated_blocks_are_left_out():
    block = "<!-- generated: table -->\n| a | b |\n<!-- end -->\n"
    assert handwritten_words(f"# One\n{block}two `three`\n{block}| four |\n") == 7
