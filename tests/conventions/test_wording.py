"""Rewording a message must not require a change to a test."""

import ast
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SENTENCE = 8
"""this many consecutive words of a message are a sentence"""
_WORD = re.compile(r"[A-Za-z][\w'./-]*(?<![.'])")
_ADVICE = """Assert the exit code, names and flags instead, or compare the whole message with a golden file:
    golden.check(message, "cp1")    # then: make golden TESTS=FILE
In tests/e2e, use lines_with(output, "cp1", "--flag"). See "Golden files" in docs/internals/testing.md."""


def runs_of_words(text: str, length: int) -> set[str]:
    words = _WORD.findall(text)
    return {" ".join(words[start : start + length]) for start in range(len(words) - length + 1)}


def strings(node: ast.AST) -> Iterator[str]:
    """All string literals below the node. The values in an f-string are left out."""
    if isinstance(node, ast.JoinedStr):
        yield " ".join(part.value for part in node.values if isinstance(part, ast.Constant))
    elif isinstance(node, ast.Constant):
        yield from [node.value] if isinstance(node.value, str) else []
    else:
        for child in ast.iter_child_nodes(node):
            yield from strings(child)


@cache
def product_text() -> str:
    """The words of the product's strings and scripts."""
    texts = []
    for path in sorted((ROOT / "kubectl_upgrade").rglob("*")):
        if path.suffix == ".py":
            texts += strings(ast.parse(path.read_text()))
        elif path.suffix in {".sh", ".yaml"}:
            texts.append(re.sub(r"(?m)^\s*#.*|\$\{?\w+\}?", "", path.read_text()))
    return " | ".join(" ".join(_WORD.findall(text)) for text in texts)


@cache
def expectations(source: str) -> list[ast.expr]:
    """The conditions of assertions, and the patterns of `pytest.raises`."""
    return [
        node.test if isinstance(node, ast.Assert) else node.value
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Assert) or (isinstance(node, ast.keyword) and node.arg == "match")
    ]


def sentences(expected: ast.expr, product: str) -> list[str]:
    return [text for text in strings(expected) if any(run in product for run in runs_of_words(text, SENTENCE))]


@pytest.mark.slow
def test_no_assertion_spells_out_a_sentence_of_the_product():
    found = [
        f"{path.relative_to(ROOT)}:{expected.lineno}: {text!r}"
        for path in sorted((ROOT / "tests").rglob("*.py"))
        for expected in expectations(path.read_text())
        for text in sentences(expected, product_text())
    ]
    assert not found, "\n".join([*found, _ADVICE])


def negated(node: ast.AST, *, inverted: bool = False) -> Iterator[str]:
    """The phrases that an assertion requires to be absent."""
    if isinstance(node, ast.Compare) and isinstance(node.ops[0], ast.In if inverted else ast.NotIn):
        if isinstance(node.left, ast.Constant) and isinstance(node.left.value, str):
            yield node.left.value
        return
    inverted ^= isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not)
    for child in ast.iter_child_nodes(node):
        yield from negated(child, inverted=inverted)


def obsolete_phrases(source: str, product: str) -> list[str]:
    """Negated phrases that neither the product nor the rest of the test file contains."""
    phrases = [phrase for expected in expectations(source) for phrase in negated(expected)]
    return [
        phrase
        for phrase in phrases
        if re.fullmatch(r"[A-Za-z]+(?: [a-z]+)+\W*", phrase.strip())
        and " ".join(_WORD.findall(phrase)) not in product
        and source.count(phrase) <= phrases.count(phrase)
    ]


def test_a_phrase_that_must_be_absent_is_one_that_the_product_can_print():
    found = [
        f"{path.relative_to(ROOT)}: {phrase!r}"
        for path in sorted((ROOT / "tests").rglob("*.py"))
        for phrase in obsolete_phrases(path.read_text(), product_text())
    ]
    assert not found, "\n".join([*found, "These assertions can no longer fail. Use today's wording, or a name."])


@pytest.mark.parametrize(
    ("source", "refused"),
    [
        ('assert "the kubelet is not running, so nothing was changed" in out', True),
        ('assert out == [f"{node}: the kubelet is not running, so nothing was changed"]', True),
        ('with pytest.raises(Error, match="the kubelet is not running, so nothing was changed"): pass', True),
        ('assert "a long sentence that the test itself has made up" in out', False),
        ('assert "kubelet" in out, "the kubelet is not running, so nothing was changed"', False),
        ('assert "is not running" not in out', False),
        ('assert "has stopped" not in out', True),
        ('assert not any("has stopped" in line for line in lines)', True),
        ('stub("has stopped"); assert "has stopped" not in out', False),
    ],
)
def test_which_assertions_are_refused(source, refused):
    product = "the kubelet is not running so nothing was changed"
    long = [text for expected in expectations(source) for text in sentences(expected, product)]
    assert bool(long or obsolete_phrases(source, product)) == refused
