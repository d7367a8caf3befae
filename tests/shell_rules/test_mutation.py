"""The generator of mutants, and its list of scripts."""

from pathlib import Path

import pytest

from kubectl_upgrade import node
from tests.shell_rules.mutation.mutants import mutants_of
from tests.shell_rules.mutation.scope import SCOPE


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("a && b", {"true && b", "a && true", "a || b", "{ a || true; } && b"}),
        ("! a >file", {" a >file", "! true >file"}),
        ("[ … -lt 2 ]", {"true", "false", "[ … -le 2 ]"}),
        ("return 1", {"true", "return 0"}),
        ("a=$((b + 1))", {"true", "a=$((b - 1))"}),
        ("if a; then :; fi", {"if true; then :; fi", "if { a || true; }; then :; fi"}),
        ('include a; local b; info "$(c)"', set()),
    ],
)
def test_each_mutant_has_one_fault(script, expected):
    assert {mutant.content.decode() for mutant in mutants_of("x.sh", script.encode())} == expected


def test_ids_are_unique_and_survive_changes_to_other_functions():
    before = {mutant.id for mutant in mutants_of("x.sh", b"f() { a; a; }")}
    assert len(before) == 2
    assert before < {mutant.id for mutant in mutants_of("x.sh", b"g() { a; }\nf() { a; a; }")}


def test_everything_in_the_scope_exists():
    bundle = node.bundle()
    for tests, entries in SCOPE.items():
        assert Path(__file__).with_name(tests).exists()
        for script, *functions in map(str.split, entries):
            text = bundle[script].decode()
            assert [name for name in functions if f"\n{name}() " not in text] == []
