"""Check that the shell scripts for nodes are formatted with shfmt, and have no overlong lines.

`python -m tools.shell_format` formats them.
"""

import re
import subprocess
from pathlib import Path

from tools.shell_files import NODE
from tools.shell_syntax import SHFMT

OPTIONS = ("-ln", "bash", "-i", "4", "-ci")
MAX_COLUMNS = 140
# A message is not split, so that a search for its text finds it.
MAX_MESSAGE_COLUMNS = 220
_MESSAGE = re.compile(r'\s*(?:[a-z_]+[ =])?"[^" ]* [^"]*"(?: \\)?')
_ESCAPE_OR_SUBSTITUTION = re.compile(r'\\"|\$\([^()]*\)')


def is_too_long(line: str) -> bool:
    """Whether a line exceeds its limit, which is higher if it has only one quoted text, and its command or variable."""
    if len(line) <= MAX_COLUMNS:
        return False
    plain = line
    while _ESCAPE_OR_SUBSTITUTION.search(plain):
        plain = _ESCAPE_OR_SUBSTITUTION.sub("", plain)
    return len(line) > MAX_MESSAGE_COLUMNS or not _MESSAGE.fullmatch(plain)


def problems(node: Path) -> list[str]:
    """Every unformatted file and overlong line, as `PATH:LINE: message`. Other checks report syntax errors."""
    paths = sorted(str(file.relative_to(node)) for file in node.rglob("*.sh"))
    listed = subprocess.run([SHFMT, *OPTIONS, "-l", *paths], cwd=node, capture_output=True, text=True, check=False)  # noqa: S603
    found = [f"{path}:1: is not formatted: run make format" for path in listed.stdout.splitlines()]
    for path in paths:
        for number, line in enumerate((node / path).read_text().splitlines(), start=1):
            if is_too_long(line):
                found.append(f"{path}:{number}: has {len(line)} columns: break it into lines of at most {MAX_COLUMNS}")
    return found


if __name__ == "__main__":
    subprocess.run([SHFMT, *OPTIONS, "-w", NODE], check=True)  # noqa: S603
