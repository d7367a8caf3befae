"""Generates the index of node/lib from the opening comment and the functions of each library."""

import re
from pathlib import Path

from tools.shell_files import NODE
from tools.shell_layers import LAYERS

PUBLISHED = NODE / "README.md"
_HEADING = re.compile(r"(?:#!.*\n)?((?:#(?: .*)?\n)+)\n")
_PUBLIC_FUNCTION = re.compile(r"^([a-z]\w*)\(\) *[{(]", re.MULTILINE)
_HEAD = """\
# Shell libraries for nodes

Actions and facts load a library with `include NAME`. Search this page for a function to find its library. Functions
that start with `_` are private, and are not listed. `make docs` generates the page from the files in `lib/`.

Each directory is a layer, and the lowest comes first. A library includes only libraries of its own layer and of lower
ones. Nodes receive all libraries in one directory, `lib/`, so their names must be unique.
"""
_TABLE = "| Library | Purpose | Functions |\n|---|---|---|\n"


def page() -> str:
    """The text of the index."""
    sections = [_HEAD]
    for layer, purpose in LAYERS.items():
        libraries = sorted(NODE.glob(f"lib/{layer}/*.sh"), key=lambda library: library.stem)
        sections.append(f"## {layer}\n\n{purpose}\n\n{_TABLE}" + "".join(map(row, libraries)))
    return "\n".join(sections)


def row(library: Path) -> str:
    """A library's name, the first sentence of its opening comment, and its public functions."""
    text = library.read_text()
    heading = _HEADING.match(text)
    if heading is None:
        raise ValueError(f"{library} must start with a comment that states its purpose, followed by an empty line")
    comment = " ".join(line.lstrip("# ") for line in heading[1].splitlines())
    purpose = re.split(r"(?<=[.?]) ", comment)[0].replace("|", r"\|")
    functions = ", ".join(f"`{name}`" for name in _PUBLIC_FUNCTION.findall(text))
    return f"| [{library.stem}](lib/{library.parent.name}/{library.name}) | {purpose} | {functions} |\n"


if __name__ == "__main__":
    PUBLISHED.write_text(page())
