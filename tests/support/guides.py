"""Reads the examples of a guide, so that a test runs the same text as a reader."""

import re
from pathlib import Path

GUIDES = Path(__file__).parents[2] / "docs/guides"


def section(page, heading, level=2):
    """The text below the heading of this level that starts like this."""
    parts = (GUIDES / page).read_text().split(f"\n{'#' * level} ")
    (found,) = (part for part in parts if part.startswith(heading))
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
