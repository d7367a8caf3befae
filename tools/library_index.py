"""Generates the index of node/lib from the opening comment and the functions of each library."""

from __future__ import annotations

import re
from pathlib import Path

NODE = Path(__file__).parents[1] / "kubectl_upgrade/node"
# not in lib/, because every file there is uploaded to nodes
PUBLISHED = NODE / "README.md"
_HEADING = re.compile(r"(?:#!.*\n)?((?:#(?: .*)?\n)+)\n")
_PUBLIC_FUNCTION = re.compile(r"^([a-z]\w*)\(\) *[{(]", re.MULTILINE)
_HEAD = """\
# Shell libraries for nodes

Actions and facts load a library with `include NAME`. Search this page for a function to find its library. Functions
that start with `_` are private, and are not listed. `make docs` generates the page from the files in `lib/`.

| Library | Purpose | Functions |
|---|---|---|
"""


def page() -> str:
    """The text of the index."""
    return _HEAD + "".join(map(row, sorted(NODE.glob("lib/*.sh"), key=lambda library: library.stem)))


def row(library: Path) -> str:
    """A library's name, the first sentence of its opening comment, and its public functions."""
    text = library.read_text()
    heading = _HEADING.match(text)
    if heading is None:
        raise ValueError(f"{library} must start with a comment that states its purpose, followed by an empty line")
    comment = " ".join(line.lstrip("# ") for line in heading[1].splitlines())
    purpose = re.split(r"(?<=[.?]) ", comment)[0].replace("|", r"\|")
    functions = ", ".join(f"`{name}`" for name in _PUBLIC_FUNCTION.findall(text))
    return f"| [{library.stem}](lib/{library.name}) | {purpose} | {functions} |\n"


if __name__ == "__main__":
    PUBLISHED.write_text(page())
