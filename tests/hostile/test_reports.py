"""No payload becomes markup, a link or a command in a report or pull request comment."""

import shlex
from pathlib import Path

from hypothesis import given, strategies
from markdown_it import MarkdownIt

from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.report.formats.html_elements import document, tag
from kubectl_upgrade.review.as_markdown import review_markdown
from kubectl_upgrade.review.first_screen import review
from kubectl_upgrade.text.formatting import escape_for_terminal
from kubectl_upgrade.text.markdown import block, collapsible_block, escape_markdown, table
from tests.hostile.payloads import payloads
from tests.support.html import Seen

PAYLOADS = payloads("/tmp/canary")  # noqa: S108 - never created
PIECES = [*"`\\|*_~[]()<>#!&$-+=.:@ \na1", "``", "<b>", "&lt;", "https://", "www.", "x.org", "](x)"]
READER = MarkdownIt("commonmark").enable(["table", "strikethrough"])
PLAN = Path(__file__).parents[2] / "plans/single-control-plane.yaml"


def test_payloads_add_no_elements_or_attributes_to_a_page() -> None:
    for text in PAYLOADS:
        seen = Seen(document(tag("p", text, title=text)))
        assert (seen.tags, set(seen.attributes)) == ({"p"}, {"title"}), text


def _assert_stays_text(text: str) -> None:
    """In every place where a report puts it, the text adds no element but `code`, and loses no letter or digit."""
    escaped = escape_markdown(text)
    places = {
        escaped: {"p"},
        f"- x {escaped}": {"ul", "li"},
        "\n".join(table(["x"], [[text]])): {"table", "thead", "tbody", "tr", "th", "td"},
        collapsible_block(text, []): {"details", "summary"},
    }
    for markdown, elements in places.items():
        seen = Seen(READER.render(markdown))
        assert seen.tags <= {*elements, "code"}, markdown
        assert _letters(escape_for_terminal(text)) in _letters("".join(seen.texts)), markdown


def _letters(text: str) -> str:
    return "".join(filter(str.isalnum, text))


def test_payloads_add_no_markup_to_markdown() -> None:
    for text in PAYLOADS:
        _assert_stays_text(text)
        assert [token.type for token in READER.parse(block(text))] == ["fence"], text


@given(strategies.lists(strategies.sampled_from(PIECES), max_size=10).map("".join))
def test_no_mix_of_markup_becomes_markup(text: str) -> None:
    _assert_stays_text(text)


def test_the_suggested_command_quotes_the_file_name() -> None:
    screen = review(load_checked(PLAN.read_bytes(), "p.yaml"))
    for text in PAYLOADS:
        *_, last = review_markdown(screen, (), text).splitlines()
        command = last.partition("`")[2].removesuffix("`")
        assert "`" not in command, text
        assert len(shlex.split(command)) == 6, text
