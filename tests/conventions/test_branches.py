"""Branches are statements: a conditional expression may choose a value, but may not hide control flow."""

import ast
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


def hidden_branches(source):
    """The line and the form of each conditional expression that should be an `if` statement."""
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.For(iter=ast.IfExp()) | ast.AsyncFor(iter=ast.IfExp()) | ast.comprehension(iter=ast.IfExp()):
                yield node.iter.lineno, "loops over"
            case ast.YieldFrom(value=ast.IfExp()):
                yield node.lineno, "yields from"
            case ast.Starred(value=ast.IfExp()):
                yield node.lineno, "unpacks"
            case ast.IfExp(body=ast.IfExp()) | ast.IfExp(test=ast.IfExp()) | ast.IfExp(orelse=ast.IfExp()):
                yield node.lineno, "nests"


@pytest.mark.slow
@pytest.mark.parametrize("directory", ["kubectl_upgrade", "tools", "release", "bench"])
def test_no_conditional_expression_hides_a_branch(directory):
    paths = sorted((ROOT / directory).rglob("*.py"))
    assert paths
    found = [
        f"{path.relative_to(ROOT)}:{line} {form} a conditional expression"
        for path in paths
        for line, form in hidden_branches(path.read_text(encoding="utf-8"))
    ]
    assert not found, "Write these branches as `if` statements:\n" + "\n".join(found)


@pytest.mark.parametrize(
    ("source", "form"),
    [
        ("for pod in pods if drain else (): pass", "loops over"),
        ("async for pod in pods if drain else others: pass", "loops over"),
        ("[pod.name for pod in (pods if drain else ())]", "loops over"),
        ("yield from pods if drain else ()", "yields from"),
        ("[first, *(pods if drain else ())]", "unpacks"),
        ("evict(*(pods if drain else ()))", "unpacks"),
        ("x = 1 if a else 2 if b else 3", "nests"),
        ("x = (1 if a else 2) if b else 3", "nests"),
        ("x = 1 if (a if b else c) else 2", "nests"),
    ],
)
def test_each_form_is_found(source, form):
    assert list(hidden_branches(source)) == [(1, form)]


@pytest.mark.parametrize(
    "source",
    ["x = 1 if a else 2", "yield 1 if a else 2", "[1 if pod.ready else 0 for pod in pods if pod.node]"],
)
def test_choosing_a_value_is_allowed(source):
    assert not list(hidden_branches(source))
