"""Renders the top of the demo's report as docs/images/report.png, with Chromium."""

import re
import struct
import subprocess
import zlib
from pathlib import Path
from tempfile import TemporaryDirectory

from tools.picture_sources import IMAGES, fingerprint, run_demo

WIDTH = 1100
_MEASURE = "<script>document.title = Math.ceil(document.documentElement.getBoundingClientRect().height)</script>"
_END_CHUNK = 12  # bytes


def screenshot(page: str) -> bytes:
    """The whole page as a PNG."""
    with TemporaryDirectory() as directory:
        source, picture = Path(directory, "report.html"), Path(directory, "report.png")

        def render(height: object, action: str) -> str:
            # The sandbox does not start as root, and the page is our own.
            flags = ("--headless", "--no-sandbox", "--hide-scrollbars", f"--user-data-dir={directory}/profile")
            command = ("chromium", *flags, f"--window-size={WIDTH},{height}", action, source.as_uri())
            return subprocess.run(command, capture_output=True, text=True, check=True).stdout  # noqa: S603 - fixed words

        # without the page's Content-Security-Policy, which forbids the script
        source.write_text(re.sub(r"<meta http-equiv[^>]*>", "", page) + _MEASURE, encoding="utf-8")
        (height,) = re.findall(r"<title>(\d+)</title>", render(WIDTH, "--dump-dom"))
        render(height, f"--screenshot={picture}")
        return picture.read_bytes()


def with_comment(png: bytes, comment: str) -> bytes:
    """Add a text chunk: https://www.w3.org/TR/png-3/#11tEXt."""
    data = b"Comment\0" + comment.encode()
    chunk = struct.pack(">I", len(data)) + b"tEXt" + data + struct.pack(">I", zlib.crc32(b"tEXt" + data))
    return png[:-_END_CHUNK] + chunk + png[-_END_CHUNK:]


if __name__ == "__main__":
    report = run_demo().report
    (IMAGES / "report.png").write_bytes(with_comment(screenshot(report), fingerprint(report)))
