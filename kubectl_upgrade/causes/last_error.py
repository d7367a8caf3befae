"""Finds the line of a log that explains a failure, and makes it readable."""

from __future__ import annotations

import re
from collections.abc import Sequence

from kubectl_upgrade.model.health import LogLine
from kubectl_upgrade.model.text import redacted

_FATAL = re.compile(
    r"^(Error|error|panic|fatal error|containerd):|^F\d{4} |^(flag provided|invalid (boolean )?value)"
    r'|"command failed"|"Failed to start |"level":"(fatal|panic)"|level=fatal'
)
# etcd's warnings about a peer say more than the timeouts that follow from them
_ERROR = re.compile(r'^E\d{4} |"level":"error"|level=error|"remote-peer-id".*"error"')
_HEADER = re.compile(r'^[EFIW]\d{4} [^\]]*\] |^time="[^"]*" level=\w+ ')
_QUOTED = r'"((?:[^"\\]|\\.)*)'
_JSON_FIELD = re.compile(rf'"(?:msg|error|reason)":{_QUOTED}')
_STRUCTURED = re.compile(rf'^(?:msg=)?{_QUOTED}".*? err(?:or)?={_QUOTED}')
_FILLER = re.compile(
    r"^(command failed|Error syncing pod, skipping|Unhandled Error|Error): |rpc error: code = \w+ desc = "
    r'| "[0-9a-f]{64}"|failed to "\w+" for "[^"]*" with '
)
_LONGEST = 450


def is_fatal(line: LogLine) -> bool:
    """Did the component exit with this line?"""
    return _FATAL.search(line.text) is not None


def last_error(log: Sequence[LogLine]) -> LogLine | None:
    """The last of the most severe lines."""
    return max(reversed(log), key=lambda line: (is_fatal(line), bool(_ERROR.search(line.text))), default=None)


def readable(text: str) -> str:
    """The message and the error of a log line, without its header and other fields."""
    text = _HEADER.sub("", redacted(text))
    if structured := _STRUCTURED.match(text):
        text = ": ".join(structured.groups())
    elif text.startswith("{"):
        text = ": ".join(_JSON_FIELD.findall(text)) or text
    text = re.sub(r'\\+"', '"', re.sub(r"\\+[nt]", " ", text))
    text = " ".join(_FILLER.sub("", text).split())
    # Go wraps errors from the left, so the root cause is at the end
    return text if len(text) <= _LONGEST else f"{text[: _LONGEST // 3]} … {text[-2 * _LONGEST // 3 :]}"
