"""Wraps text between words to fit a terminal. Files and pipes get whole lines, so that grep finds a whole message.

A command is never split, because the user copies it. If it is wider than the terminal, the terminal folds it.
"""

import os
import re
from collections.abc import Iterator
from typing import TextIO

from kubectl_upgrade.text.formatting import escape_for_terminal

# in fewer columns, a long word such as a path would be alone on most lines
_NARROWEST = 40
# kubectl as a command with any verb, and not as a word in a sentence or in a list of packages
KUBECTL = r"kubectl(?! (?:and|or|is|was|has|still|stays|will|in|on|to|at|from|for|kube\w+|cri-tools)\b)"
# How commands without backticks begin. A name that is also used in sentences needs its first argument.
_PROGRAM = (
    rf"(?:{KUBECTL} "
    r"|kubeadm (?:certs|config|init|join|reset|token|upgrade)\b"
    r"|(?:apt|dnf|yum) (?:-|clean|install|makecache|reinstall|remove|update|versionlock)"
    r"|(?:ssh|sudo|dpkg|rpm|containerd) (?:-|\S{1,99}@|config )|(?<=: )ssh (?=\S{0,99}\d)"
    r"|(?:sudo )?(?:apt-get|apt-mark|chmod|chown|cp|crictl|ctr|curl|echo|etcdctl|gpg|grubby|journalctl|mkdir|mv|rm|scp"
    r"|fuser|pkill|ps|sed|ssh-add|ssh-copy-id|ssh-keygen|swapoff|sysctl|systemctl|timedatectl) )"
)
# a command ends with its clause; punctuation in quotes does not count
_COMMAND = rf"""\(?{_PROGRAM}(?:'[^']{{0,500}}'|"[^"]{{0,500}}"|(?![,;.:] ).)*[,;.:]?"""
# spaces, and then a piece that stays on one line: text in backticks, a command, or a single word
_UNBREAKABLE = re.compile(rf"( *)(\(?`[^`]{{1,1000}}`[^ ]*|{_COMMAND}|[^ ]+)")
# The start of a message, such as `12:00:00  warning: ` or `   -> `. Wrapped lines are indented by its width.
_LEAD = re.compile(r"(?:\d\d:\d\d:\d\d)? *(?:-> |- |error: |warning: |allowed: )?")


def columns_of(stream: TextIO) -> int:
    """The width of the stream's terminal, or $COLUMNS. 0 for a file, a pipe, or a terminal that reports no size."""
    if not stream.isatty():
        return 0
    chosen = os.environ.get("COLUMNS", "")
    try:
        columns = os.get_terminal_size(stream.fileno()).columns
    except OSError:
        columns = 80
    return int(chosen) if columns and chosen.isdecimal() else columns


def wrap_text(prefix: str, text: str, stream: TextIO) -> list[str]:
    """The text after its prefix, with control characters escaped."""
    return wrap_after(prefix, escape_for_terminal(text), columns_of(stream))


def wrap_message(message: str, columns: int) -> str:
    """Wrap each line of a message below its own indentation. With 0 columns, nothing changes."""
    lines: list[str] = []
    for line in message.split("\n"):
        lead = match[0] if (match := _LEAD.match(line)) else ""
        lines += wrap_after(lead, line[len(lead) :], columns)
    return "\n".join(lines)


def wrap_after(prefix: str, text: str, columns: int) -> list[str]:
    """Wrap the text in the space beside its prefix."""
    lines = text.split("\n")
    if columns:
        lines = [part for line in lines for part in _split(line, max(columns - len(prefix), _NARROWEST))]
    return [prefix + lines[0], *(_indented(line, len(prefix), columns) for line in lines[1:])]


def _indented(line: str, indent: int, columns: int) -> str:
    """Indent a wrapped line. One that is too long, such as a command or a URL, is indented less if it then fits."""
    room = columns - len(line)
    return " " * (min(indent, room) if columns and room >= 0 else indent) + line


def _split(text: str, width: int) -> Iterator[str]:
    line = ""
    for space, word in _UNBREAKABLE.findall(text.rstrip(" ")):
        if line and len(line + space + word) > width:
            yield line
            line = word
        else:
            line += space + word
    yield line
