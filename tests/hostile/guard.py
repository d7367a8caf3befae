"""Forbids this process to start processes and open sockets, with an audit hook (PEP 578), which cannot be removed."""

import sys

# https://docs.python.org/3/library/audit_events.html
_FORBIDDEN = frozenset(
    {
        "subprocess.Popen",
        "os.system",
        "os.exec",
        "os.fork",
        "os.forkpty",
        "os.posix_spawn",
        "os.spawn",
        "pty.spawn",
        "socket.__new__",
        "socket.connect",
        "socket.getaddrinfo",
        "socket.gethostbyname",
        "webbrowser.open",
    }
)


class Forbidden(BaseException):
    """Raised when something tries to start a process or open a socket."""


def forbid() -> list[str]:
    """Install the hook. Returns the list of attempts, each of which ends with Forbidden."""
    attempts: list[str] = []

    def hook(event: str, arguments: tuple[object, ...]) -> None:
        if event in _FORBIDDEN:
            attempts.append(f"{event}{arguments}")
            raise Forbidden(attempts[-1])

    sys.addaudithook(hook)
    return attempts
