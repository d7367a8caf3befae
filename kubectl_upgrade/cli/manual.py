"""The manual as text for a terminal. `guides/recovery/lost-quorum` names a section of a page."""

import os
import re
from collections.abc import Iterator
from pathlib import Path

_PACKAGE = Path(__file__).parents[1]
# The build copies the manual, and the files that it links to, into the package (release/hatch_build.py).
_ROOT = _PACKAGE / "share" if (_PACKAGE / "share").is_dir() else _PACKAGE.parent
_PATTERNS = (
    *("docs/guides/*.md", "docs/reference/*.md", "docs/updating.md", "CHANGELOG.md", "SECURITY.md"),
    *("CONTRIBUTING.md", "docs/internals/*.md"),
)


def _page_name(path: str) -> str:
    return path.removeprefix("docs/").removesuffix(".md").lower()


_PAGES = {
    _page_name(file.relative_to(_ROOT).as_posix()): file
    for pattern in _PATTERNS
    for file in sorted(_ROOT.glob(pattern))
}
# a block of Markdown: a fenced code block, or consecutive lines that are not empty
_BLOCK = re.compile(r"^```.*?^```|^[^\n]+(?:\n[^\n]+)*", re.MULTILINE | re.DOTALL)
_HEADING = re.compile(r"(#+) (.+)")
_LINK = re.compile(r"!?\[([^][]+)\]\(([^)]+)\)")


def titles() -> dict[str, str]:
    """The title of each page, by its name."""
    return {page: _blocks(page)[0].removeprefix("# ") for page in _PAGES}


def definitions(page: str, section: str = "") -> dict[str, str]:
    """The meaning of each name in the first table of a page or section, such as the glossary."""
    table = next(block for block in _section(_blocks(page), section) if block.startswith("|"))
    return {name.strip("`").replace(" ", "-"): meaning for name, meaning in _rows(table)[1:]}


def read(name: str) -> str:
    """The text of a page or section, or "". The directory is optional, and a path in the repository works too."""
    stem, _, section = _without_directory(name).partition("/")
    for page, file in _PAGES.items():
        if file.stem.lower() == stem:
            return "\n\n".join(map(_as_text, _section(_blocks(page), section)))
    return ""


def sections_about(name: str) -> list[str]:
    """The sections whose headings contain the last part of an unknown name: guides and close matches first."""
    wanted = re.sub(r"\W|s$", "", _without_directory(name).rpartition("/")[2])
    sections = [
        (page, _anchor(heading[2]))
        for page in _PAGES
        for block in _blocks(page)[1:]
        if (heading := _HEADING.fullmatch(block))
    ]
    found = [section for section in sections if wanted and wanted in section[1].replace("-", "")]
    found.sort(key=lambda section: (not section[0].startswith("guides/"), len(section[1])))
    return ["/".join(section) for section in found]


def _without_directory(name: str) -> str:
    """Normalize a name: `docs/guides/recovery.md#lost-quorum` → `recovery/lost-quorum`."""
    return re.sub(r"^(docs/)?(guides/|reference/|internals/)?|\.md", "", name.lower()).replace("#", "/")


def _anchor(heading: str) -> str:
    return re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-")


def _blocks(page: str) -> list[str]:
    """Split a page into headings, paragraphs, tables and code blocks, with its links rewritten for a terminal."""
    markdown = re.sub(r"<!--.*?-->", "", _PAGES[page].read_text(encoding="utf-8"))
    return _BLOCK.findall(_LINK.sub(lambda link: _describe_link(page, link), markdown))


def _section(blocks: list[str], anchor: str) -> Iterator[str]:
    """The blocks from this heading to the next one of the same or a higher level."""
    level = 0
    for block in blocks:
        if heading := _HEADING.fullmatch(block):
            if len(heading[1]) <= level:
                return
            if not level and anchor in {"", _anchor(heading[2])}:
                level = len(heading[1])
        if level:
            yield block


def _as_text(block: str) -> str:
    """Format a block for a terminal: code is indented, and each paragraph, list item or table cell becomes one line."""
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
    """Return a link's text, followed by its URL, by the `explain` command for its page, or by its file's path."""
    text, target = link.groups()
    if "://" in target:
        return f"{text} ({target})"
    file, _, section = target.partition("#")
    path = os.path.relpath(_PAGES[page].parent / file if file else _PAGES[page], _ROOT)
    if (name := _page_name(path)) in _PAGES:
        return f"{text} (`explain {name}/{section}`)" if section else f"{text} (`explain {name}`)"
    installed = (_PACKAGE.parent if path.startswith(f"{_PACKAGE.name}/") else _ROOT) / path
    return f"{text} ({installed})" if installed.exists() else f"{text} ({path} in the repository)"
