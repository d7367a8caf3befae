"""The comment at the end of a plan is short, survives edits of the plan, and is untrusted."""

from pathlib import Path

import pytest

from kubectl_upgrade.planfile.checksums import checksum_comments
from kubectl_upgrade.planfile.packing import pack, unpack
from kubectl_upgrade.planfile.read import load_unchecked
from kubectl_upgrade.planfile.trailer import read_trailer

RELEASED = (Path(__file__).parents[1] / "data/released/cb53f1e9/plans/canary-and-window.yaml").read_bytes()


@pytest.fixture(scope="module")
def comments():
    return list(checksum_comments(load_unchecked(RELEASED, "p")))


def test_one_word_records_as_much_as_the_lines_of_earlier_releases(comments):
    _, record = comments
    assert record.removeprefix("# ").isalpha()
    assert len(record) < 1000
    assert read_trailer(RELEASED).values
    assert read_trailer("\r\n".join(comments).encode()) == read_trailer(RELEASED)


def test_a_word_that_was_written_earlier_is_still_read():
    assert unpack("PDqWHCJDGkBZCxQALyIAQyA") == "# values: parallel=true"


@pytest.mark.parametrize(
    "damage",
    [lambda _: "", lambda line: line[:-8], lambda line: line[:90] + line[98:], str.lower],
    ids=["deleted", "cut off", "shortened", "other letters"],
)
def test_a_damaged_record_counts_as_missing(comments, damage):
    heading, record = comments
    assert read_trailer(f"{heading}\n{damage(record)}\n".encode()).parts is None


def test_a_record_cannot_expand_without_limit():
    assert unpack(pack("x" * 2_000_000)) == ""
