"""The comment at the end of a plan is short, survives edits of the plan, and is untrusted."""

import re
import tracemalloc
from dataclasses import replace
from datetime import date

import pytest

from kubectl_upgrade.documents.limits import MAX_BYTES
from kubectl_upgrade.documents.packing import pack, unpack
from kubectl_upgrade.planfile.edits.trailer import trailer_lines
from kubectl_upgrade.planfile.read import load_checked
from kubectl_upgrade.planfile.write import write
from kubectl_upgrade.review.first_screen import review
from kubectl_upgrade.review.plan_warnings import warnings_of
from tests.support.plan_edits import PLANS

TEXT = (PLANS / "canary-and-window.yaml").read_text()
BODY, _, WORD = TEXT.rstrip().rpartition("# ")
RECORD = unpack(WORD).decode()


def names(text):
    return [one.name for one in warnings_of(load_checked(text.encode(), "p"), text.encode(), date(2027, 1, 1))]


def forged(pattern, replacement):
    record, count = re.subn(pattern, lambda _: replacement, RECORD, count=1)
    assert count, pattern
    return f"{BODY}# {pack(record.encode())}\n"


def with_workers(count):
    plan = load_checked(TEXT.encode(), "p")
    (pool,) = plan.pools
    node = pool.nodes[0]
    nodes = (
        replace(node, name=f"w{at}", uid=f"{at:08}{node.uid[8:]}", address=f"10.0.{at // 250}.{at % 250 + 1}")
        for at in range(count)
    )
    return replace(plan, pools=(replace(pool, nodes=tuple(nodes)),))


def test_the_record_is_one_short_word_of_letters():
    assert WORD.isalpha()
    assert len(WORD) < 2500
    assert len("".join(trailer_lines(with_workers(5000)))) < 2500


def test_a_worker_that_is_added_beyond_the_limit_of_single_checksums_is_named():
    text = write(with_workers(1001)).rpartition("# ")[0] + [*trailer_lines(with_workers(1000))][-1]
    assert names(text) == ["edited/pools"]


@pytest.mark.parametrize(
    "word",
    ["", WORD[:-8], WORD[:90] + WORD[98:], WORD.lower(), f"{WORD[:500]}\n# {WORD[500:]}"],
    ids=["deleted", "cut off", "shortened", "other letters", "wrapped"],
)
def test_a_damaged_record_is_a_warning(word):
    text = f"{BODY}# {word}\n".encode()
    screen = review(load_checked(text, "p"), text)
    assert [one.name for one in screen.warnings] == ["no-checksums"]
    assert screen.summary["Edited"].startswith("unknown")


@pytest.mark.parametrize(
    ("pattern", "replacement"),
    [
        pytest.param("(?s).*", "[]", id="a list"),
        pytest.param("(?s).*", "{copy: {}, checksums: []}", id="empty"),
        pytest.param("(?s).*", "[" * 100_000, id="nested"),
        pytest.param("copy:", "copy: &name", id="an anchor"),
        pytest.param("  hops:", "  pools: []\n  hops:", id="a fact among the copies"),
        pytest.param("do: drain-node", "do: anything", id="an unknown step"),
        pytest.param("soakSeconds: 600", "soakSeconds: many", id="a wrong type"),
        pytest.param(r"pools/workers/w1=\w+", '"pools/workers/\\e[2J=00000000"', id="a control character"),
    ],
)
def test_a_record_passes_the_guards_of_a_plan(pattern, replacement):
    assert names(forged(pattern, replacement)) == ["no-checksums"]


@pytest.mark.parametrize(
    ("pattern", "replacement", "expected"),
    [
        (r"(?s)checksums:.*", "checksums: []", "edited/cluster"),
        (r"(?s)  hops:.*(?=checksums:)", "  hops: []\n", "edited/backup"),
        ("{pool: workers}", "{pool: gone}", "edited/targets"),
        ("stage: trial", "stage: backup", "edited/trial"),
        ("{do: mark-node}", "{do: unmark-node}", "edited/steps"),
    ],
)
def test_a_record_that_no_planner_could_write_shows_up_as_an_edit(pattern, replacement, expected):
    assert expected in names(forged(pattern, replacement))


def test_the_record_of_another_plan_shows_up_as_edits():
    other = (PLANS / "single-control-plane.yaml").read_text().rpartition("# ")[2]
    assert {"edited/cluster", "edited/controlPlanes", "edited/canary"} <= set(names(f"{BODY}# {other}"))


def test_a_record_is_not_expanded_beyond_the_size_of_a_plan():
    bomb = pack(RECORD.encode() + b"\n" * 8 * MAX_BYTES)
    tracemalloc.start()
    try:
        assert unpack(bomb) == b""
        assert tracemalloc.get_traced_memory()[1] < 3 * MAX_BYTES
    finally:
        tracemalloc.stop()
    assert names(f"{BODY}# {bomb}\n") == ["no-checksums"]
