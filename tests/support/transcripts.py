"""Records the output of commands in a guide, and finds the lines of a guide that they no longer print.

The output of `plan` is in the fenced block after `<!-- recorded: plan -->`. Lines are compared by their shape, without
durations, counts and IDs. Their order does not matter, and the real output may have further lines.
"""

import re
import textwrap

import pyte

from tests.support import golden
from tests.support.golden.comparison import Comparison

COLUMNS, ROWS = 600, 500
"""a terminal on which no message is wrapped, and none scrolls away"""
_BLOCK = re.compile(r"(<!-- recorded: (?P<command>\w+) -->\n\n```text\n)(?P<lines>.*?)```", re.DOTALL)
_WIDTH = 116
_CONTINUED = " " * 10
# Names and versions such as cp1 and v1.34.3 are not numbers.
_NUMBER = re.compile(r"sha256:\w+|\b[0-9a-f]{8}\b|(?<![\w.])\d[\d.:,-]*(?: (?:s|min|h|[KMG]iB)\b)?")
# The rest of such a line depends on the machine's speed, or on where pods happen to run.
_VARYING_END = re.compile(r"(estimated|evaluated in|are available:|expiry date:|^API \w+s|Down during the run:) .*")


def left_on_the_screen(shown):
    """The text that remains after a terminal has erased the live progress."""
    screen = pyte.Screen(COLUMNS, ROWS)
    pyte.Stream(screen).feed(shown)
    return "\n".join(line.rstrip() for line in screen.display).strip("\n") + "\n"


def check_transcripts(page, printed, excerpt):
    """`printed` has the output of each command. With `--update-golden`, the page gets the `excerpt` of each."""
    if Comparison.current().updating:
        golden.check_file(page, with_transcripts(page.read_text(), printed, excerpt))
    stale = stale_lines(page.read_text(), printed)
    assert not stale, "\n".join((f"{page} shows lines that were not printed; run this with --update-golden:", *stale))


def with_transcripts(text, printed, excerpt):
    def recorded(block):
        lines = excerpt(printed[block["command"]]).splitlines()
        return block[1] + "".join(f"{_wrapped(line)}\n" for line in lines) + "```"

    return _BLOCK.sub(recorded, text)


def stale_lines(text, printed):
    blocks = {block["command"]: block["lines"] for block in _BLOCK.finditer(text)}
    assert blocks.keys() == printed.keys()
    assert all(blocks.values())
    return [
        line
        for command, lines in blocks.items()
        for line in lines.replace(f"\n{_CONTINUED}", " ").splitlines()
        if line != "…" and _shape(_VARYING_END.sub(r"\1", line)) not in _shape(printed[command])
    ]


def _wrapped(line):
    return textwrap.fill(line, _WIDTH, subsequent_indent=_CONTINUED, break_long_words=False, break_on_hyphens=False)


def _shape(text):
    """`4 s` and `1 min 2 s` have the same shape."""
    return re.sub(r"#(?: #)+", "#", _NUMBER.sub("#", " ".join(text.split())))
