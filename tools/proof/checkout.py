"""Identifies the code in the checkout."""
# ruff: noqa: S603, S607 - runs git

import hashlib
import subprocess
import tomllib

from tools.proof.results import RESULTS

_PRODUCT = ("kubectl_upgrade", "krew", "release")
_DEVELOPER_TOOLS = "release/minor/"


def _git(*words: str) -> str:
    return subprocess.check_output(["git", *words], text=True)


def head() -> str:
    """The commit that is checked out."""
    return _git("rev-parse", "--short=12", "HEAD").strip()


def product_code(commit: str) -> str:
    """A hash of the plugin, its packaging and its dependencies. Documentation and tests are not part of it."""
    parts = []
    for entry in _git("ls-tree", "-r", "-z", commit, "--", *_PRODUCT).split("\0"):
        path = entry.partition("\t")[2]
        if not path.endswith(".md") and not path.startswith(_DEVELOPER_TOOLS):
            parts.append(entry)
    parts += tomllib.loads(_git("show", f"{commit}:pyproject.toml"))["project"]["dependencies"]
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()[:12]


def changed_since(commit: str) -> list[str]:
    """The files that differ from a commit, except for the results and Markdown, which may change during a run."""
    paths = ("--", ".", f":!{RESULTS}", ":!*.md")
    changed = _git("diff", "--name-only", commit, *paths) + _git("ls-files", "--others", "--exclude-standard", *paths)
    return changed.splitlines()
