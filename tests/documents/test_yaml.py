"""A harmless subset of YAML is read, and each error names line and column. Written texts mean the same everywhere."""

import math

import pytest
import yaml

from kubectl_upgrade.documents.limits import MAX_BYTES
from kubectl_upgrade.documents.yaml import (
    MAX_DEPTH,
    MAX_SCALAR,
    MAX_VALUES,
    DocumentError,
    read_yaml,
    resolve,
)
from kubectl_upgrade.documents.yaml_writer import stays_text
from tests.support import golden

REFUSED = {
    "empty": (b"", (1, 1), "empty"),
    "only a comment": (b"# plan\n", (1, 1), "empty"),
    "alias": (b"a: &x {b: 1}\nc: *x\n", (1, 4), "anchors"),
    "alias bomb": (b"a: &a [x, x]\nb: &b [*a, *a]\n", (1, 4), "anchors"),
    "alias of nothing": (b"a: *x\n", (1, 4), "anchors"),
    "tag": (b"a: !!python/object:os.system x\n", (1, 4), "tags"),
    "tag of text": (b"a: !!str 1\n", (1, 4), "tags"),
    "non-specific tag": (b"a: ! x\n", (1, 4), "tags"),
    "tag on a key": (b"!!str a: x\n", (1, 1), "tags"),
    "merge key": (b"a: {<<: {b: 1}}\n", (1, 5), "key of a"),
    "duplicate key": (b"a: 1\nb: 2\na: 3\n", (3, 1), 'duplicate key "a"'),
    "duplicate key, written otherwise": (b'a: 1\n"\\x61": 2\n', (2, 1), "duplicate key"),
    "number as key": (b"1: x\n", (1, 1), "key of the document"),
    "null as key": (b"~: x\n", (1, 1), "key of the document"),
    "list as key": (b"? [a]\n: x\n", (1, 3), "key of the document"),
    "two documents": (b"a: 1\n---\nb: 2\n", (2, 1), "second document"),
    "YAML 1.1": (b"%YAML 1.1\n---\na: 1\n", (1, 1), "directives"),
    "tag directive": (b"%TAG ! tag:example.com,2000:\n---\na: 1\n", (1, 1), "directives"),
    "unknown directive": (b"%FOO\n---\na: 1\n", (1, 5), "invalid YAML"),
    "not UTF-8": (b"a: 1\nb: \xff\n", (2, 1), "not UTF-8"),
    "UTF-16 without a mark": ("a: 1\n".encode("utf-16-le"), (1, 1), "UTF-16 or UTF-32 without a byte order mark"),
    "half a character": ("a: 1\n".encode("utf-16")[:-1], (1, 1), "not UTF-16"),
    "a mark inside": ("a: \ufeff1\n".encode(), (1, 4), "U+FEFF"),
    "NUL": (b"a: 1\nb: x\x00\n", (2, 5), "U+0000"),
    "tab": (b"a:\n\tb: 1\n", (2, 1), "U+0009"),
    "lone carriage return": (b"a: 1 # x\rb: 2\n", (1, 9), "U+000D"),
    "line break that only YAML 1.1 knows": ("a: 1 # harmless\u2028b: 2\n".encode(), (1, 16), "U+2028"),
    "next line": ("a: 1 # harmless\x85b: 2\n".encode(), (1, 16), "U+0085"),
    "right-to-left override": ("a: 1 # \u202ex\n".encode(), (1, 8), "U+202E"),
    "zero width": ("a: x\u200by\n".encode(), (1, 5), "U+200B"),
    "terminal escape": (b"a: 1\n# \x1b[2J\n", (2, 3), "U+001B"),
    "broken": (b"a: [1\nb: 2\n", (2, 2), "invalid YAML"),
    "unbalanced": (b"a: 1\n}\n", (2, 1), "invalid YAML"),
    "surrogate": (b'a: "\\ud800"\n', (1, 7), "invalid YAML"),
    "number of 20 digits": (b"a: 12345678901234567890\n", (1, 4), "too many digits"),
    "5000 digits": (b"a: " + b"1" * 5000 + b"\n", (1, 4), "too many digits"),
    "too deep": (b"[" * (MAX_DEPTH + 2), (1, MAX_DEPTH + 2), "nesting"),
    "far too deep": (b"[" * 900, (1, MAX_DEPTH + 2), "levels"),
    "long text": (b"a: " + b"x" * (MAX_SCALAR + 1), (1, 4), "characters"),
    "long key": (b"? " + b"x" * (MAX_SCALAR + 1) + b"\n", (1, 3), "characters"),
    "too large": (b"#" * (MAX_BYTES + 1), (1, 1), "bytes"),
}


@pytest.mark.parametrize("case", REFUSED)
def test_unsafe_yaml_is_refused(case: str) -> None:
    data, position, message = REFUSED[case]
    with pytest.raises(DocumentError) as refused:
        read_yaml(data)
    assert message in refused.value.message
    assert refused.value.position == position


@pytest.mark.parametrize(
    ("pasted", "fix"),
    [("```yaml\na: 1\n```\n", "remove the lines"), ("a:\n  b: 1\n \xa0c: 2\n", "no-break")],
)
def test_text_pasted_from_a_web_page_is_recognised(pasted, fix):
    with pytest.raises(DocumentError) as refused:
        read_yaml(pasted.encode())
    golden.check(refused.value.fix, fix)


@pytest.mark.slow
def test_too_many_values_are_refused() -> None:
    with golden.raises(DocumentError):
        read_yaml(b"- a\n" * (MAX_VALUES + 1))


def test_scalars_are_read_by_the_core_schema() -> None:
    text = (
        b"{a: on, b: yes, c: 2026-12-24, d: 010, e: 12:30:45, f: null, g: ~, h: '1', i: 0x1F, j: true, k: 1.5, l: '~'}"
    )
    assert read_yaml(text).data == {
        "a": "on",
        "b": "yes",
        "c": "2026-12-24",
        "d": 10,
        "e": "12:30:45",
        "f": None,
        "g": None,
        "h": "1",
        "i": 31,
        "j": True,
        "k": 1.5,
        "l": "~",
    }


def test_comments_and_folded_text_are_accepted() -> None:
    text = "%YAML 1.2\n---\r\n# grün\r\na: [1,\r\n  'zwei']\nb: >-\n  folded\n  text\n"
    assert read_yaml(text.encode()).data == {"a": [1, "zwei"], "b": "folded text"}


def test_the_position_of_each_value_is_known() -> None:
    document = read_yaml(b"a:\n- b: {c: 1}\n  d: x\n")
    assert document.position(("a",)) == (2, 1)
    assert document.position(("a", 0, "b", "c")) == (2, 10)
    assert document.position(("a", 0, "d")) == (3, 6)
    assert document.position(("a", 0, "with", "missing")) == (2, 3)
    assert document.position(("nothing",)) == (1, 1)


def test_only_texts_may_be_repeated_by_name_and_only_where_that_is_allowed() -> None:
    assert read_yaml(b"a: &x b\nc: [*x]\n", anchors=True).data == {"a": "b", "c": ["b"]}
    for text in (b"a: &x [b]\n", b"a: &x {b: c}\n", b"a: *x\n", b"a: &x b\n*x : c\n"):
        with pytest.raises(DocumentError):
            read_yaml(text, anchors=True)


VALUES = {
    "": None,
    "~": None,
    "Null": None,
    "nULL": "nULL",
    "true": True,
    "FALSE": False,
    "on": "on",
    "No": "No",
    "y": "y",
    "0": 0,
    "-12": -12,
    "010": 10,
    "0o17": 15,
    "0xfF": 255,
    "0b1": "0b1",
    "1_000": "1_000",
    "1.5": 1.5,
    "1e3": 1000.0,
    ".5": 0.5,
    "-.inf": -math.inf,
    "+.INF": math.inf,
    "1.2.3": "1.2.3",
    "12:30:45": "12:30:45",
    "2026-12-24": "2026-12-24",
    "<<": "<<",
    "=": "=",
    "v1.35.4": "v1.35.4",
}


@pytest.mark.parametrize("text", VALUES)
def test_a_plain_scalar_has_its_value(text: str) -> None:
    assert resolve(text) == VALUES[text]
    assert type(resolve(text)) is type(VALUES[text])


def test_nan_is_a_number() -> None:
    value = resolve(".NaN")
    assert isinstance(value, float)
    assert math.isnan(value)


QUOTED = [
    *("", "~", "null", "true", "False", "on", "OFF", "yes", "No", "y", "N", "0", "010", "08", "0o17", "0x1F", "1_000"),
    *("1.0", "1.35", "1e3", "12e45", "12:30:45", "190:20:30.15", "2026-12-24", "2026-12-24T10:00:00Z", "<<", "=", "-"),
    *("- a", "a: b", "a:", "a #b", "#a", "a, b", "[a]", "{a}", "&a", "*a", "!a", "|", ">", "%a", "@a", "`a`", "'a'"),
    *('"a"', " a", "a ", "?", "? a", "---", "...", "é", "a\tb", "::1"),
]
PLAIN = [
    "v1.35.4",
    "10%",
    "apt",
    "sha256:00ff",
    "SHA256:+a/b",
    "3.6.5",
    "10.99.0.11",
    "10.99.0.1:6443",
    "nodes move in Q1",
]


@pytest.mark.parametrize("text", QUOTED)
def test_texts_that_yaml_would_misread_need_quotes(text: str) -> None:
    assert not stays_text(text)


@pytest.mark.parametrize("text", PLAIN)
def test_ordinary_texts_need_no_quotes(text: str) -> None:
    assert stays_text(text)
    assert yaml.safe_load(f"{{a: {text}}}") == {"a": text}


def test_comments_in_the_users_own_file_may_hold_joined_emoji() -> None:
    scientist = "\U0001f468\u200d\U0001f52c"
    commented = f"# {scientist}\nuser: 'a # b' # it's\t{scientist}\n".encode()
    assert read_yaml(commented, own=True).data == {"user": "a # b"}
    with golden.raises(DocumentError, "200D"):
        read_yaml(commented)
    for text in ("user: a\u200db # c", "user: 'a #\u200d'", "user: a#\u200d", "# a\u2028user: b"):
        with pytest.raises(DocumentError, match="invisible character"):
            read_yaml(text.encode(), own=True)
