"""Messages cite the manual by a command that works on the operator's machine, which has no checkout."""

import ast
import re
from functools import cache
from pathlib import Path

import pytest

from kubectl_upgrade.cli import manual

ROOT = Path(__file__).parents[2]
# These are made from the docstrings that users see: those of commands, checks, steps and fields.
GENERATED_PAGES = ("commands", "checks", "steps", "plan-file")
CITATION = re.compile(r"explain\s+((?:guides/|reference/|internals/|updating|security|changelog)[\w/-]*)")
PATH = re.compile(r"(?<![\w/.-])(?:[\w/-]*docs/[\w/.-]+|[\w/-]+\.md\b)")


def strings_in_python(source):
    """All strings but the docstrings."""
    nodes = list(ast.walk(ast.parse(source)))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    literals = (node for node in nodes if isinstance(node, ast.Constant) and node not in docstrings)
    return "\n".join(literal.value for literal in literals if isinstance(literal.value, str))


@cache
def messages():
    """The text that a user can get to see, by its file."""
    texts = {}
    for file in (ROOT / "kubectl_upgrade").rglob("*"):
        if file.suffix == ".py" and file != Path(manual.__file__):
            texts[file] = strings_in_python(file.read_text())
        elif file.suffix == ".sh":
            texts[file] = re.sub(r"(?m)^\s*#.*", "", file.read_text())
        elif file.suffix == ".yaml":
            texts[file] = file.read_text()
    for pattern in ("plans/**/*.yaml", "schemas/*.json", "krew/template.yaml"):
        texts |= {file: file.read_text() for file in ROOT.glob(pattern)}
    for page in GENERATED_PAGES:
        file = ROOT / f"docs/reference/{page}.md"
        texts[file] = re.sub(r"\]\([^)]+\)", "]", file.read_text())
    return texts


def paths_in(text):
    return PATH.findall(re.sub(r"https://\S+", "", text))


def test_no_message_cites_a_path():
    assert {file.name: paths for file, text in messages().items() if (paths := paths_in(text))} == {}


def test_every_cited_page_and_section_exists():
    cited = {(file.suffix, name) for file, text in messages().items() for name in CITATION.findall(text)}
    assert {(".py", "guides/recovery/two-etcd-clusters"), (".sh", "guides/rollback/external-etcd")} <= cited
    assert [name for _, name in sorted(cited) if not manual.read(name)] == []


@pytest.mark.parametrize(
    ("source", "paths"),
    [
        ('fix = f"see docs/guides/{page}"', ["docs/guides/"]),
        ('fix = "see " "SECURITY.md"', ["SECURITY.md"]),
        ('fix = "see https://example.org/docs/page.md"', []),
        ('"""docs/reference/output.md describes it."""', []),
    ],
)
def test_which_strings_cite_a_path(source, paths):
    assert paths_in(strings_in_python(source)) == paths
