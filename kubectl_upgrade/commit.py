"""Finds the commit that this copy of the tool was made from.

A build writes it to the file COMMIT beside this module, and so does `git archive`. In a checkout, that file has only a
placeholder, and git is asked. The build runs this module too, so it imports nothing but the standard library.
"""

import os
import re
import subprocess
import tomllib
from pathlib import Path

UNKNOWN = "unknown"
_PROJECT = "kubectl-upgrade-cp"
_COMMIT = re.compile(r"[0-9a-f]{40,64}(\.dirty)?")
_GIT_SECONDS = 10


def find_commit(package: Path = Path(__file__).parent) -> str:
    """The whole hash, with `.dirty` after it if there were uncommitted changes; or UNKNOWN."""
    try:
        commit = (package / "COMMIT").read_text(encoding="utf-8").strip()
        if commit.startswith("$Format:") and _is_checkout(package.parent):
            commit = _ask_git(package)
    except (OSError, ValueError, subprocess.SubprocessError):
        return UNKNOWN
    return commit if _COMMIT.fullmatch(commit) else UNKNOWN


def _is_checkout(root: Path) -> bool:
    """Whether this is the top of the project's own repository. Further up, git would find somebody else's."""
    project = tomllib.loads((root / "pyproject.toml").read_text(encoding="utf-8")).get("project", {})
    return project.get("name") == _PROJECT and (root / ".git").exists()


def _ask_git(package: Path) -> str:
    """Changes are those to tracked files, and new files in the package. Plans and other files beside it are not."""
    # In a git hook, variables such as GIT_DIR point at the user's repository.
    kept = {name: value for name, value in os.environ.items() if not name.startswith("GIT_") or "CONFIG" in name}
    lines = subprocess.run(
        ["git", "--no-optional-locks", "status", "--porcelain=v2", "--branch", "--untracked-files=normal"],  # noqa: S607 - the user's git
        cwd=package.parent,
        env=kept | {"GIT_CEILING_DIRECTORIES": str(package.resolve().parents[1])},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=_GIT_SECONDS,
        check=True,
    ).stdout.splitlines()
    head = next((line.split()[-1] for line in lines if line.startswith("# branch.oid ")), "")
    changed = any(not line.startswith(("#", "?")) or line.startswith(f"? {package.name}/") for line in lines)
    return f"{head}.dirty" if changed else head
