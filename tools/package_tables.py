"""Generates the tables of packages in docs/internals/architecture.md, from the import layers and the docstrings."""

import ast
import tomllib
from pathlib import Path

from tools.proof.page import with_tables

_ROOT = Path(__file__).parents[1]
PUBLISHED = _ROOT / "docs/internals/architecture.md"


def page() -> str:
    """The text of the page, with current tables."""
    tables = {"packages": _table("kubectl_upgrade"), "engine": _table("kubectl_upgrade.engine")}
    return with_tables(PUBLISHED.read_text(), tables)


def _table(container: str) -> str:
    contracts = tomllib.loads((_ROOT / "pyproject.toml").read_text())["tool"]["importlinter"]["contracts"]
    (layers,) = (contract["layers"] for contract in contracts if contract.get("containers") == [container])
    directory = _ROOT.joinpath(*container.split("."))
    rows = (_row(directory / name) for layer in layers for name in layer.split(" | "))
    return "\n".join(["| Package | Job |", "|---|---|", *rows])


def _row(path: Path) -> str:
    """The first paragraph of a package's or a module's docstring."""
    if (path / "__init__.py").exists():
        name, file = f"{path.name}/", path / "__init__.py"
    else:
        name, file = f"{path.name}.py", path.with_suffix(".py")
    summary = (ast.get_docstring(ast.parse(file.read_text())) or "").partition("\n\n")[0]
    return f"| `{name}` | {' '.join(summary.split())} |"


if __name__ == "__main__":
    PUBLISHED.write_text(page())
