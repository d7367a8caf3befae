"""Reads the examples of a guide, so that a test runs the same text as a reader."""

import re
from pathlib import Path

GUIDES = Path(__file__).parents[2] / "docs/guides"


def section(page, heading):
    """The text below the second-level heading that starts like this."""
    (found,) = (part for part in (GUIDES / page).read_text().split("\n## ") if part.startswith(heading))
    return found


def commands(text):
    """The indented lines outside fenced blocks."""
    found = re.findall(r"^ {4}(\S.*)", re.sub(r"```.*?```", "", text, flags=re.DOTALL), re.MULTILINE)
    assert found, text
    return found


def fenced(text, language):
    """The only fenced block in this language."""
    (found,) = re.findall(rf"```{language}\n(.*?)```", text, re.DOTALL)
    return found
