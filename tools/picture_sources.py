"""What the pictures in docs/images are made from. Each picture contains the fingerprint of its source."""

import hashlib
import re
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

IMAGES = Path(__file__).parents[1] / "docs/images"
PROGRAM = Path(sys.executable).with_name("kubectl-upgrade_cp")


class Sources(NamedTuple):
    """The results of the demo."""

    output: str
    report: str
    """the HTML page, up to the end of its timeline"""


def run_demo() -> Sources:
    """Run the demo without a terminal or pauses."""
    with TemporaryDirectory() as directory:
        file = Path(directory, "report.html")
        command = (PROGRAM, "rehearse", "--pace", "0", "--report", file)
        done = subprocess.run(command, capture_output=True, text=True, check=True)  # noqa: S603 - this plugin
        page = file.read_text(encoding="utf-8")
    return Sources(done.stderr, page[: page.index("</section>", page.index("<h2>Timeline"))])


def fingerprint(source: str) -> str:
    """A checksum of the words in a text. It ignores numbers and repetitions, which follow the simulation's timing."""
    words = sorted(set(re.findall(r"\b[A-Za-z]+\b", source)))
    return f"source:{hashlib.sha256(' '.join(words).encode()).hexdigest()[:16]}"
