"""The demo leaves time to read the review, and the pictures in the manual show today's demo."""

import os
import pty
import re
import select
import subprocess
import sys
import termios
import time
from contextlib import contextmanager
from itertools import pairwise
from pathlib import Path

import pyte
import pytest

from kubectl_upgrade.cli.rehearsal.demo import REVIEW_SECONDS
from tests.cli.program import run_program
from tools.picture_sources import IMAGES, fingerprint, run_demo
from tools.record_demo import ROW, ROWS

PREPARE = "$ kubectl upgrade-cp prepare"


@contextmanager
def demo_at_the_review():
    """Yields the process, its terminal, the screen of 80 by 24, and a function that waits for a text on it."""
    ours, its = pty.openpty()
    termios.tcsetwinsize(its, (24, 80))
    screen = pyte.Screen(80, 24)
    stream = pyte.ByteStream(screen)

    def until(text):
        deadline = time.monotonic() + 120
        while text not in "\n".join(screen.display):
            assert select.select([ours], [], [], max(0, deadline - time.monotonic()))[0], screen.display
            stream.feed(os.read(ours, 64))

    program = Path(sys.executable).with_name("kubectl-upgrade_cp")
    environment = os.environ | {"TERM": "xterm", "COLUMNS": "80"}
    words = ["setsid", "--ctty", "env", "--default-signal=INT", program, "rehearse"]
    with subprocess.Popen(words, stdin=its, stdout=its, stderr=its, env=environment) as demo:
        try:
            until("[the fix follows")
            assert all(text in "\n".join(screen.display) for text in ("REHEARSAL", "BLOCKS", "payments/ledger"))
            os.write(ours, b"\n")
            until(f"[prepare follows in {REVIEW_SECONDS - 1} s")
            yield demo, ours, screen, until
        finally:
            demo.kill()
            os.close(ours)
            os.close(its)


@pytest.mark.slow
def test_the_review_stays_on_the_screen_until_enter_is_pressed():
    with demo_at_the_review() as (_, terminal, screen, until):
        assert all(text in "\n".join(screen.display) for text in ("patch pdb", "Upgrade of sample", "Rollback"))
        os.write(terminal, b"\n")
        until(PREPARE)
        assert "follows in 1 s" not in "\n".join(screen.display)
        assert "[prepare follows" in "\n".join(screen.display)  # a countdown that runs out is erased


@pytest.mark.slow
def test_ctrl_c_ends_the_demo_at_the_review():
    with demo_at_the_review() as (demo, terminal, _, until):
        os.write(terminal, b"\x03")
        until("interrupted")
        assert demo.wait(60) == 130


def test_the_animation_shows_the_review_and_ends_with_the_result():
    svg = (IMAGES / "demo.svg").read_text()
    frames = {}
    for y, row in re.findall(r'<text y="(\d+)">(.*)</text>', svg):
        frames.setdefault(int(y) // (ROWS * ROW), []).append(re.sub(r"<[^>]+>", "", row))
    length = float(re.search(r"play ([\d.]+)s", svg)[1])
    turns = [*re.findall(r"([\d.]+)% { transform: translateY\(-(\d+)px", svg), ("100", "")]
    reviewing = sum(
        (float(end) - float(start)) * length / 100
        for (start, offset), (end, _) in pairwise(turns)
        if "Upgrade of sample" in "".join(frames[int(offset) // (ROWS * ROW)])
    )
    assert reviewing >= REVIEW_SECONDS - 2
    assert all(any(text in "".join(rows) for rows in frames.values()) for text in ("ready", "continuing run"))
    opening = " ".join(frames[int(turns[1][1]) // (ROWS * ROW)])
    assert "BLOCKS" in opening
    assert "ledger-" not in opening  # the names of its pods
    assert "Upgraded 6 nodes" in " ".join(frames[max(frames)][-2:])


@pytest.mark.slow
def test_the_pictures_are_current():
    demo = run_demo()
    sources = {"demo.svg": demo.output, "report.png": demo.report}
    assert sources.keys() == {file.name for file in IMAGES.iterdir()}
    stale = [name for name, text in sources.items() if fingerprint(text).encode() not in (IMAGES / name).read_bytes()]
    assert stale == [], "run make pictures"


@pytest.mark.slow
def test_a_rehearsal_does_not_mention_a_downloads_directory_that_nobody_passed():
    done = run_program("rehearse", "--pace", "0", Path(__file__).parents[2] / "plans/single-control-plane.yaml")
    assert done.returncode == 0
    assert "--downloads-dir" not in done.stdout + done.stderr
