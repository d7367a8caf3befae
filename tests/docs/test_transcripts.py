"""Recorded output is stale if a message has changed, but not because two runs differ."""

import pytest

from tests.support.transcripts import left_on_the_screen, stale_lines, with_transcripts

EMPTY = "Text.\n\n<!-- recorded: apply -->\n\n```text\n```\n\nMore text.\n"
FINDING = f"  WARN  quorum: {'a long finding ' * 12}ends here"
RECORDED = f"""\
{FINDING}
20:38:58  estimated 4 min, from one basis
20:39:02    cp1          done after 4 s
20:39:05    w1           done after 6 s
backup b3f27dd2-v1.34.3 has 3 MiB
"""
PAGE = with_transcripts(EMPTY, {"apply": RECORDED}, str)


def test_only_the_block_is_replaced_and_its_long_lines_are_wrapped():
    assert PAGE.startswith("Text.\n")
    assert PAGE.endswith("3 MiB\n```\n\nMore text.\n")
    assert max(map(len, PAGE.splitlines())) < len(FINDING)
    assert with_transcripts(PAGE, {"apply": RECORDED}, str) == PAGE


def test_another_run_may_differ_in_figures_order_and_further_lines():
    printed = f"""\
{FINDING}
09:00:00  estimated 1 h 2 min, from another basis
09:00:40  w1: something takes longer
09:01:01    w1           done after 1 min 1 s
09:02:00    cp1          done after 2 min
backup 00123456-v1.34.3 has 1.5 GiB
"""
    assert stale_lines(PAGE, {"apply": printed}) == []


@pytest.mark.parametrize(
    ("old", "new"), [("ends here", "stops here"), ("cp1", "cp2"), ("v1.34.3", "v1.35.0"), ("estimated", "about")]
)
def test_a_line_with_other_words_names_or_versions_is_stale(old, new):
    (stale,) = stale_lines(PAGE, {"apply": RECORDED.replace(old, new)})
    assert old in stale


def test_a_page_without_its_recording_fails():
    with pytest.raises(AssertionError):
        stale_lines(EMPTY, {"apply": RECORDED})


def test_erased_progress_leaves_no_line():
    assert left_on_the_screen("kept\r\nlive\r\x1b[2K\x1b[32mdone\x1b[0m\r\n") == "kept\ndone\n"
