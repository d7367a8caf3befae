"""Decides which nodes get the sudo password: only those whose sudo demands it, and none that has rejected it."""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable

from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.login.sudo_password import Status, SudoPassword
from kubectl_upgrade.world.ssh.errors import SSH_FAILED, password_missing, password_rejected
from kubectl_upgrade.world.ssh.session import Answer

# what `sudo -n` and sudo-rs print
_DEMANDS = (": a password is required", ": interactive authentication is required")


def demands_password(answer: Answer) -> bool:
    """Whether sudo has refused a request for lack of a password. Nothing has run then."""
    return answer.exit_code == 1 and any(text in answer.stderr for text in _DEMANDS)


class Sudo:
    """Remembers how sudo has answered on each node of a cluster."""

    def __init__(self, password: SudoPassword | None, *, probes: bool) -> None:
        """If `password` is None, none is ever sent, so a node that demands one is an error.

        `probes`: test whether sudo prompts before using `sudo -n` (see `_probed`). It is False if nodes use doas.
        """
        self._password = password
        self._probes = probes
        self._without_prompt: set[Machine] = set()
        # for each node on which the password was tried or ruled out: whether it works there
        self._accepted: dict[Machine, bool] = {}
        self._first_attempt = defaultdict[Machine, asyncio.Lock](asyncio.Lock)

    async def run(
        self,
        machine: Machine,
        doing: str,
        request: Callable[[bytes], Awaitable[Answer]],
        log_in: Callable[[bytes], Awaitable[Answer]],
        probe: Callable[[], Awaitable[Answer]],
    ) -> Answer:
        """Send a request, with the password if the node needs it. `log_in` tries the password, and runs nothing.

        Both functions take the line for sudo, which is empty for `sudo -n`. `probe` shows whether sudo prompts.
        """
        password = self._password
        if password is None:
            return await request(b"")
        if machine not in self._accepted:
            answer = await self._probed(password, machine, probe) or await request(b"")
            if not (answer.sudo == "prompted" or demands_password(answer)):
                return answer
            if failure := await self._try_once(password, machine, doing, log_in):
                return failure
        if self._accepted[machine]:
            answer = await request(password.line)
            if answer.sudo != "rejected":
                return answer
            self._accepted[machine] = False
        raise password_rejected(machine, doing, accepted_before=password.status is Status.ACCEPTED)

    async def _probed(
        self, password: SudoPassword, machine: Machine, probe: Callable[[], Awaitable[Answer]]
    ) -> Answer | None:
        """The probe's answer if sudo has prompted or ssh has failed; None if `sudo -n` is to be used.

        With sudo 1.9.9 and sudo-rs up to 0.2.8, a refused `sudo -n` counts as a wrong password. Together with a typo
        and the next attempt, that would lock the account.
        """
        if not (self._probes and password.is_obtainable) or machine in self._without_prompt:
            return None
        answer = await probe()
        if answer.sudo == "prompted" or answer.late or answer.full or answer.exit_code == SSH_FAILED:
            return answer
        self._without_prompt.add(machine)
        return None

    async def _try_once(
        self, password: SudoPassword, machine: Machine, doing: str, log_in: Callable[[bytes], Awaitable[Answer]]
    ) -> Answer | None:
        """Try the password on a node unless its result is known, and record that in `_accepted`.

        Returns None then, or the answer if the login failed for another reason, such as a lost connection.
        """
        async with self._first_attempt[machine], password.turn(machine.name):
            if password.status is Status.MISSING:
                raise password_missing(machine, doing)
            if password.status is Status.REJECTED:
                self._accepted[machine] = False
            if machine in self._accepted:
                return None
            answer = await log_in(password.line)
            if answer.sudo not in {"accepted", "rejected"}:
                return answer
            self._accepted[machine] = answer.sudo == "accepted"
            password.record(accepted=self._accepted[machine])
            return None
