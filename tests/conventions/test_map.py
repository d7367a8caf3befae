"""docs/internals/testing.md describes every directory of tests that is not named after a package."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[2]


def directories_in(parent):
    """Git leaves a renamed directory behind if it contains bytecode."""
    files = (path for path in parent.glob("[a-z]*/**/*") if path.is_file() and "__pycache__" not in path.parts)
    return {file.relative_to(parent).parts[0] for file in files}


def test_the_map_has_one_item_for_each_other_directory():
    listed = re.findall(r"^- `(\w+)/`: ", (ROOT / "docs/internals/testing.md").read_text(), re.MULTILINE)
    others = directories_in(ROOT / "tests") - directories_in(ROOT / "kubectl_upgrade")
    assert listed == sorted(others), "Update the list in docs/internals/testing.md."
