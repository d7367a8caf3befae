"""Keeps open ssh sessions for reuse."""

from collections.abc import Hashable
from threading import Lock

from kubectl_upgrade.world.ssh.session import Session


class IdleSessions:
    """Open sessions that can be reused, the most recently used last."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._sessions: list[tuple[Hashable, Session]] = []

    def take(self, key: Hashable) -> Session | None:
        """Remove and return a session with this key that still seems connected; None without one."""
        while True:
            with self._lock:
                match = next((kept for kept in reversed(self._sessions) if kept[0] == key), None)
                if match is None:
                    return None
                self._sessions.remove(match)
            if match[1].is_silent():
                return match[1]
            match[1].close()

    def keep(self, key: Hashable, session: Session) -> None:
        with self._lock:
            self._sessions.append((key, session))

    def shrink(self, most: int) -> None:
        """Close the sessions that were unused longest, until at most `most` are left."""
        with self._lock:
            surplus = max(0, len(self._sessions) - max(0, most))
            ended, self._sessions = self._sessions[:surplus], self._sessions[surplus:]
        for _, session in ended:
            session.close()
