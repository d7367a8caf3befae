"""The guides and the reference as text for a terminal. `guides/recovery/lost-quorum` names a section of a page."""

import posixpath
import re
from collections.abc import Iterator
from pathlib import Path

_PACKAGE = Path(__file__).parents[1]
# The build copies the pages into the package (release/hatch_build.py). In a checkout, they are beside it.
_DOCS = _PACKAGE / "docs" if (_PACKAGE / "docs").is_dir() else _PACKAGE.parent / "docs"
_FILES = sorted((*_DOCS.glob("guides/*.md"), *_DOCS.glob("reference/*.md")))
_PAGES = {f"{file.parent.name}/{file.stem}": file for file in _FILES}
_BLOCK = re.compile(r"^```.*?^```|^[^\n]+(?:\n[^\n]+)*", re.MULTILINE | re.DOTALL)
_LINK = re.compile(r"!?\[([^][]+)\]\(([^)]+)\)")


def titles() -> dict[str, str]:
    """The title of each page, by its name."""
    return {page: _blocks(page)[0].removeprefix("# ") for page in _PAGES}


def definitions(page: str, section: str = "") -> dict[str, str]:
    """The meaning of each name in the first table of a page or section, such as the glossary."""
    table = next(block for block in _section(_blocks(page), section) if block.startswith("|"))
    return {name.strip("`").replace(" ", "-"): meaning for name, meaning in _rows(table)[1:]}


def read(name: str) -> str:
    """The text of a page or section, or "". The directory is optional, and the paths in stored plans work too."""
    stem, _, section = re.sub(r"^(docs/)?(guides/|reference/)?|\.md", "", name).replace("#", "/").partition("/")
    for page in _PAGES:
        if posixpath.basename(page) == stem:
            return "\n\n".join(map(_as_text, _section(_blocks(page), section)))
    return ""


def _blocks(page: str) -> list[str]:
    markdown = re.sub(r"<!--.*?-->", "", _PAGES[page].read_text(encoding="utf-8"))
    return _BLOCK.findall(_LINK.sub(lambda link: _describe_link(page, link), markdown))


def _section(blocks: list[str], anchor: str) -> Iterator[str]:
    """The blocks from this heading to the next one of the same or a higher level."""
    level = 0
    for block in blocks:
        if heading := re.fullmatch(r"(#+) (.+)", block):
            if len(heading[1]) <= level:
                return
            if not level and anchor in {"", re.sub(r"[^\w -]", "", heading[2]).lower().replace(" ", "-")}:
                level = len(heading[1])
        if level:
            yield block


def _as_text(block: str) -> str:
    """Code is indented. Any other paragraph, list item or cell of a table becomes one line."""
    if block.startswith("```"):
        return "\n".join(f"    {line}" for line in block.splitlines()[1:-1])
    if block.startswith("    "):
        return block
    if not block.startswith("|"):
        return re.sub(r"\n(?!- |\d+\. ) *", " ", block)
    labels, *rows = _rows(block)
    lines = []
    for first, *cells in rows:
        lines.append(f"- {labels[0]}: {first}" if labels[0] else f"- {first}")
        lines += [f"  {label}: {cell}" for label, cell in zip(labels[1:], cells, strict=True) if cell]
    return "\n".join(lines)


def _rows(table: str) -> list[list[str]]:
    head, _, *body = table.splitlines()
    return [[cell.strip() for cell in re.split(r"(?<!\\)\|", row)[1:-1]] for row in (head, *body)]


def _describe_link(page: str, link: re.Match[str]) -> str:
    text, target = link.groups()
    if "://" in target:
        return f"{text} ({target})"
    file, _, section = target.partition("#")
    path = posixpath.normpath(f"docs/{page}/../{file}") if file else page
    name = path.removeprefix("docs/").removesuffix(".md")
    if name not in _PAGES:
        return f"{text} ({path} in the repository)"
    return f"{text} (`explain {name}/{section}`)" if section else f"{text} (`explain {name}`)"
