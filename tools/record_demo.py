"""Runs the demo in a terminal and records it as an animation in docs/images/demo.svg."""

import contextlib
import html
import os
import pty
import select
import subprocess
import termios
import time
from itertools import groupby

import pyte

from tools.picture_sources import IMAGES, PROGRAM, fingerprint, run_demo

ARGUMENTS = ("rehearse",)
COLUMNS, ROWS = 80, 24
# Seconds
STEP = 0.6  # minimum time between two frames
HOLD = 8.0  # of the last frame
QUIET = 0.02  # a frame is complete after this much silence
# Pixels
FONT, ROW, CELL = 13, 18, 8  # CELL: the widest of the usual fonts
MARGIN, TITLE = 16, 34
WIDTH, HEIGHT = COLUMNS * CELL + 2 * MARGIN, TITLE + ROWS * ROW + 2 * MARGIN

SVG = """\
<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" width="{width}" height="{height}">
<style>
text {{
  font: {font}px ui-monospace, "SF Mono", Menlo, Consolas, "DejaVu Sans Mono", monospace;
  fill: #d7dde4;
  white-space: pre;
}}
.title {{ fill: #8b949e; text-anchor: middle }}
.bold {{ font-weight: 700 }}
.red {{ fill: #f47067 }}
.green {{ fill: #6bc46d }}
.brown {{ fill: #e0b24a }}
.cyan {{ fill: #56c2d6 }}
.output {{ transform: translateY(-{end}px); animation: play {length:g}s step-end infinite }}
@keyframes play {{
{keyframes}
}}
@media (prefers-reduced-motion: reduce) {{ .output {{ animation: none }} }}
</style>
<rect x=".5" y=".5" width="{inner_width}" height="{inner_height}" rx="8" fill="#0d1117" stroke="#3d444d"/>
<path d="M.5 {title}h{inner_width}" stroke="#3d444d"/>
<circle cx="20" cy="17" r="6" fill="#f47067"/>
<circle cx="40" cy="17" r="6" fill="#e0b24a"/>
<circle cx="60" cy="17" r="6" fill="#57ab5a"/>
<text class="title" x="50%" y="22">{name}</text>
<svg x="{margin}" y="{top}" width="{view_width}" height="{view_height}">
<g class="output">
{rows}
</g>
</svg>
</svg>
"""


def record() -> list[tuple[float, list[str]]]:
    """Each frame of the demo: its time in seconds since the first frame, and its rows as markup."""
    parent_fd, child_fd = pty.openpty()
    termios.tcsetwinsize(child_fd, (ROWS, COLUMNS))
    command = (PROGRAM, *ARGUMENTS)
    environment = os.environ | {"TERM": "xterm-256color"}
    screen = pyte.Screen(COLUMNS, ROWS)
    stream = pyte.ByteStream(screen)
    frames: list[tuple[float, list[str]]] = []
    with subprocess.Popen(command, stdin=child_fd, stdout=child_fd, stderr=child_fd, env=environment) as demo:  # noqa: S603 - our own
        os.close(child_fd)
        began = last = time.monotonic()
        with contextlib.suppress(OSError):  # Linux raises EIO when the terminal's other side is closed
            while True:
                quiet = not select.select([parent_fd], [], [], QUIET)[0]
                if not quiet:
                    stream.feed(os.read(parent_fd, 1 << 16))
                elif time.monotonic() - last >= STEP:  # never record a partial frame
                    last = time.monotonic()
                    rows = _rows(screen)
                    if not frames and "follows in" not in "".join(rows):  # open with the first complete result
                        began = last
                        continue
                    frames.append((last - began, rows))
        frames.append((time.monotonic() - began, _rows(screen)))
    os.close(parent_fd)
    if demo.returncode:
        raise SystemExit(f"the demo exited with {demo.returncode}; nothing is recorded")
    return frames


def _rows(screen: pyte.Screen) -> list[str]:
    """The rows on the screen."""
    rows = []
    for number in range(ROWS):
        cells = [screen.buffer[number][column] for column in range(COLUMNS)]
        runs = groupby(cells, key=lambda cell: (cell.fg, cell.bold))
        parts = [(fg, bold, "".join(cell.data for cell in run)) for (fg, bold), run in runs]
        rows.append("".join(_run(fg, text, bold=bold) for fg, bold, text in parts).rstrip())
    return rows


def _run(colour: str, text: str, *, bold: bool) -> str:
    styles = " ".join([colour] * (colour != "default") + ["bold"] * bold)
    escaped = html.escape(text, quote=False)
    return f'<tspan class="{styles}">{escaped}</tspan>' if styles and text.strip() else escaped


def moments(frames: list[tuple[float, list[str]]]) -> list[tuple[float, list[str]]]:
    """The frames that differ from their predecessor. They keep their times, so the review stays as long as it did."""
    return [next(same) for _, same in groupby(frames, key=lambda frame: frame[1])]


def svg(frames: list[tuple[float, list[str]]]) -> str:
    """The animation: all frames are stacked vertically, and the viewport shows one at a time."""
    length = round(frames[-1][0] + HOLD)
    turns = {f"{moment / length:.1%}".removesuffix("%"): number for number, (moment, _) in enumerate(frames)}
    turns = {"0.0": 0, **turns}
    texts = (
        f'<text y="{(number * ROWS + line) * ROW + FONT}">{row}</text>'
        for number, (_, rows) in enumerate(frames)
        for line, row in enumerate(rows)
        if row
    )
    return SVG.format(
        name=f"kubectl upgrade-cp {' '.join(ARGUMENTS)}",
        keyframes="\n".join(f"{at}% {{ transform: translateY(-{by * ROWS * ROW}px) }}" for at, by in turns.items()),
        rows="\n".join(texts),
        end=(len(frames) - 1) * ROWS * ROW,
        length=length,
        font=FONT,
        width=WIDTH,
        height=HEIGHT,
        inner_width=WIDTH - 1,
        inner_height=HEIGHT - 1,
        title=TITLE,
        margin=MARGIN,
        top=TITLE + MARGIN,
        view_width=COLUMNS * CELL,
        view_height=ROWS * ROW,
    )


if __name__ == "__main__":
    picture = f"{svg(moments(record()))}<!-- {fingerprint(run_demo().output)} -->\n"
    (IMAGES / "demo.svg").write_text(picture, encoding="utf-8")
