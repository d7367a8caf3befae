"""The check of the format of shell scripts."""

import pytest

from tools import shell_format

WORDS = "word " * 30


@pytest.mark.parametrize(
    ("script", "places"),
    [
        pytest.param("f() {\n    true\n}", [], id="formatted"),
        pytest.param("f() {\n  true\n}", ["a.sh:1"], id="indentation"),
        pytest.param(f"true\n: {'x' * 138}", [], id="at the limit"),
        pytest.param(f"true\n: {'x' * 139}", ["a.sh:2"], id="over the limit"),
        pytest.param(f'fail "{WORDS}$(cat "$log")"', [], id="one message"),
        pytest.param(f'fail "{WORDS}" "the fix"', ["a.sh:1"], id="two messages"),
        pytest.param(f'true || fail "{WORDS}"', ["a.sh:1"], id="a message after a condition"),
        pytest.param(f'fail "{WORDS * 2}"', ["a.sh:1"], id="an overlong message"),
    ],
)
def test_which_scripts_are_rejected(tmp_path, script, places):
    (tmp_path / "a.sh").write_text(f"{script}\n")
    assert [problem.partition(": ")[0] for problem in shell_format.problems(tmp_path)] == places
