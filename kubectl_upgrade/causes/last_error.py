"""Finds the line of a log that explains a failure, and makes it readable.

It understands the formats of klog (Kubernetes), zap (etcd) and logrus (container runtimes), which look like this:

    E0108 12:00:00.000000    1234 run.go:72] "command failed" err="..."
    {"level":"warn","msg":"...","error":"..."}
    time="2026-01-08T12:00:00Z" level=error msg="..." error="..."
"""

import re
from collections.abc import Sequence

from kubectl_upgrade.model.host.health import LogLine
from kubectl_upgrade.text.redaction import redacted

_FATAL = re.compile(
    r"^(Error|error|panic|fatal error|containerd):|^F\d{4} |^(flag provided|invalid (boolean )?value)"
    r'|"command failed"|"Failed to start |"level":"(fatal|panic)"|level=fatal|\[(FATAL|PANIC)\]'
)
# a warning that etcd or a peer cannot be reached says more than the errors that follow from it
_UNREACHABLE = re.compile(r'"remote-peer-id".*"error"|createTransport failed(?!.*canceled)')
_ERROR = re.compile(r'^E\d{4} |"level":"error"|level=error|\[ERROR\]')
# a warning that mentions neither an error nor a failure
_MERE_WARNING = re.compile(r'(W\d{4} |{"level":"warn"|time="[^"]*" level=warn)(?!.*(?i:err|fail))')
_HEADER = re.compile(r'^[EFIW]\d{4} [^\]]*\] |^time="[^"]*" level=\w+ ')
# captures the text after an opening quote, up to the closing one or the end of a truncated line
_QUOTED = r'"((?:[^"\\]|\\.)*)'
_JSON_FIELD = re.compile(rf'"(?:msg|error|reason)":{_QUOTED}')
# captures the message and the error of a klog or logrus line whose header has been removed
_STRUCTURED = re.compile(rf'^(?:msg=)?{_QUOTED}".*? err(?:or)?={_QUOTED}')
# prefixes and IDs that tell the reader nothing
_FILLER = re.compile(
    r"^(command failed|Error syncing pod, skipping|Unhandled Error|Error): |rpc error: code = \w+ desc = "
    r'| "[0-9a-f]{64}"|failed to "\w+" for "[^"]*" with '
    # CRI-O names the pod twice more, with its UID and the ID of its sandbox
    r"|failed to create pod network sandbox k8s_\S+: (error adding pod \S+ to )?"
)
_REMEDY = re.compile(r"\bplease\b", re.IGNORECASE)
_LONGEST = 450
_SURVIVED_SECONDS = 30


def is_fatal(line: LogLine) -> bool:
    """Did the component exit with this line?"""
    return _FATAL.search(line.text) is not None


def last_error(log: Sequence[LogLine]) -> LogLine | None:
    """The last of the most severe lines. An error that the component has survived for a while does not count."""
    log = [line for line in log if not _MERE_WARNING.match(line.text)]
    recent = [line for line in reversed(log) if is_fatal(line) or line.age <= log[-1].age + _SURVIVED_SECONDS]
    ranks = (_FATAL, _UNREACHABLE, _ERROR)
    return max(recent, key=lambda line: [bool(rank.search(line.text)) for rank in ranks], default=None)


def own_remedy(log: Sequence[LogLine], error: LogLine) -> str:
    """What the component has asked for in another line about the same error, before its callers wrapped that error."""
    for line in log:
        match = _STRUCTURED.match(_HEADER.sub("", line.text))
        if match and match[2] and match[2] in error.text and match[1] not in error.text and _REMEDY.search(match[1]):
            return summarize_log_line(match[1])
    return ""


def summarize_log_line(text: str) -> str:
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
