"""Runs scripts on nodes over ssh. This is the only module that imports `sh`; its blocking calls run in threads.

A *master* is OpenSSH's shared connection to a node (ControlMaster). A *session* is one ssh client on it, which runs a
remote shell. In every method, `doing` describes the request for error messages.
"""

import asyncio
import os
import re
import shutil
import signal
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from random import uniform
from typing import Any, BinaryIO

import sh

from kubectl_upgrade.model.errors import AccessError, NodeUnreachableError
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.login.root_shell import remote_program, remote_shell, sudo_probe
from kubectl_upgrade.world.login.sudo_password import SudoPassword
from kubectl_upgrade.world.login.this_machine import LOCAL_SHELL, ThisMachine
from kubectl_upgrade.world.pending import track_wait
from kubectl_upgrade.world.ssh.errors import SSH_FAILED, is_refused_by_jump_host, is_refused_handshake, require_success
from kubectl_upgrade.world.ssh.forking import safe_fork
from kubectl_upgrade.world.ssh.idle_sessions import IdleSessions
from kubectl_upgrade.world.ssh.options import SshOptions, socket_directory
from kubectl_upgrade.world.ssh.session import Answer, ErrorOutput, Session, kill, wait_or_kill
from kubectl_upgrade.world.ssh.sudo import Sudo, demands_password

# sshd allows 10 sessions per connection (MaxSessions); ssh would open another connection for the 11th
_SESSIONS_PER_NODE = 8
# sshd starts to refuse connections at 10 simultaneous handshakes (MaxStartups); others may connect there, too
_HANDSHAKES = 8
# seconds to wait after each refused handshake, at most; the wait is random, but at least half of it
_PAUSES = (1, 1, 2, 2, 4, 4, 4, 4, 4, 4)
_WORD = re.compile(r"[A-Za-z0-9/][A-Za-z0-9._,:=+/-]{0,255}")
_EXIT_TIMEOUT_SECONDS = 5
_OPEN_TIMEOUT_SECONDS = 60
_CHUNK = 65536


class Ssh:
    """Keeps one master connection per node, and sessions on it that are reused from call to call.

    The ssh clients have process groups of their own, so that Ctrl-C in the terminal does not reach them.
    """

    def __init__(self, options: SshOptions, password: SudoPassword | None = None) -> None:
        self._options = options
        self._destination = options.destination_of
        self._sudo = Sudo(password, probes=options.become == "sudo")
        program = _program()
        self.directory = socket_directory()
        arguments = options.arguments(self.directory)
        self._ssh = _command(program, arguments)
        self._this_machine = ThisMachine(arguments)
        self._pool = ThreadPoolExecutor(options.connections, "ssh", initializer=_block_signals)
        self._sessions = defaultdict[Machine, asyncio.Semaphore](lambda: asyncio.Semaphore(_SESSIONS_PER_NODE))
        self._handshakes = asyncio.Semaphore(_HANDSHAKES)
        self._limits_handshakes = options.jump is not None
        """whether to open only a few masters at a time, which is needed when they share a jump host"""
        self._connections = options.connections
        self._idle = IdleSessions()
        self._masters: dict[Machine, asyncio.Event] = {}
        self._killers: dict[int, Callable[[], None]] = {}
        """functions that end the ssh clients in use"""
        self._closing = False

    async def call(  # noqa: PLR0913, PLR0917 - the parts of a request
        self,
        machine: Machine,
        doing: str,
        words: list[str],
        program: bytes,
        limit_seconds: float,
        usual_seconds: float = 0,
    ) -> Answer:
        """Run /bin/sh on the node as root. `words` are its arguments; without them it runs the script `program`.

        `usual_seconds` is how long a healthy node takes. Raises NodeUnreachableError if ssh or sudo fails or the call
        times out; the command on the node then keeps running. Raises AccessError if the shell's exit code is not 0.
        """
        text = _joined(words)
        what = f"{doing} on {machine.name} ({machine.address})"
        with track_wait(what, limit_seconds, usual_seconds=usual_seconds, routine=True):
            request = partial(self._ask_session, machine, lambda session: session.ask(text, program, limit_seconds))
            return await self._as_root(machine, doing, request, limit_seconds)

    async def stream(
        self, machine: Machine, doing: str, words: list[str], take: Callable[[BinaryIO], None], limit_seconds: float
    ) -> Answer:
        """Like `call`, but `take` reads the output to its end, in a thread. The output may have any size."""
        text = _joined(words)
        request = partial(self._stream, machine, text, lambda session: session.stream(take, limit_seconds))
        return await self._as_root(machine, doing, request, limit_seconds)

    async def send(
        self, machine: Machine, doing: str, words: list[str], read: Callable[[], Iterator[bytes]], stall_seconds: float
    ) -> Answer:
        """Like `call`, but `read` provides the input, in a thread and once for each attempt. It may have any size."""
        text = _joined(words)
        request = partial(self._stream, machine, text, lambda session: session.feed(read(), stall_seconds))
        with track_wait(f"{doing} to {machine.name}", None, routine=True):
            return await self._as_root(machine, doing, request, stall_seconds)

    def is_this_machine(self, machine: Machine) -> bool:
        """Whether the client runs on this node."""
        with suppress(NodeUnreachableError):  # its address is invalid
            return self._this_machine.is_node(machine, self._destination(machine))
        return False

    async def _as_root(
        self, machine: Machine, doing: str, request: Callable[[bytes, str], Answer], limit_seconds: float
    ) -> Answer:
        """Run `request` in a thread, with the sudo password if the node needs it, and raise an error if it fails.

        `request` takes the password, which is empty for passwordless sudo, and the host to connect to.
        """
        answer = await self._sudo.run(
            machine,
            doing,
            lambda password: self._in_thread(machine, partial(request, password)),
            lambda password: self._in_thread(machine, partial(self._ask_session, machine, _do_nothing, password)),
            lambda: self._in_thread(machine, partial(self._probe_sudo, machine)),
        )
        require_success(machine, doing, answer, limit_seconds, self._options)
        return answer

    async def _in_thread(self, machine: Machine, run: Callable[[str], Answer]) -> Answer:
        """Call `run` with the node's host in a thread, within the limits on sessions and on simultaneous handshakes."""
        if self._this_machine.needs_no_ssh(machine, self._destination(machine)):
            return await self._run(machine, run)
        first = machine not in self._masters
        master = self._masters.setdefault(machine, asyncio.Event())
        if not first:  # wait until the first call has opened the master, or each would open a connection of its own
            await master.wait()
        try:
            async with self._sessions[machine]:
                if first and self._limits_handshakes:
                    return await self._run_after_handshake(machine, run)
                answer = await self._run(machine, run)
                if not is_refused_handshake(answer):
                    return answer
                self._limits_handshakes = True  # the ssh configuration has a jump host, or the node is as busy as one
                return await self._run_after_handshake(machine, run)
        finally:
            master.set()

    async def _run(self, machine: Machine, run: Callable[[str], Answer]) -> Answer:
        return await asyncio.get_running_loop().run_in_executor(self._pool, run, self._destination(machine))

    async def _run_after_handshake(self, machine: Machine, run: Callable[[str], Answer]) -> Answer:
        """Open the master before the call, a few nodes at a time, and retry refused handshakes.

        The sshd of a jump host accepts only a few handshakes at once.
        """
        for pause in _PAUSES:
            async with self._handshakes:
                opened = await self._run(machine, self._open_master)
                # a master hides the errors of the jump host's ssh, so retry without one
                if is_refused_handshake(opened):
                    opened = await self._run(machine, lambda destination: self._open_master(destination, "-S", "none"))
                    if opened.exit_code == 0:
                        continue
            if not is_refused_by_jump_host(opened):
                break
            await asyncio.sleep(pause * uniform(0.5, 1))  # noqa: S311 - spreads the retries
        return opened if opened.late or opened.exit_code == SSH_FAILED else await self._run(machine, run)

    async def close(self) -> None:
        """Terminate our ssh clients and masters. Commands on nodes keep running."""
        self._closing = True
        machines, self._masters = list(self._masters), {}
        # not in the pool, whose threads may all be waiting; the clients of a master end with it
        await asyncio.gather(*(asyncio.to_thread(self._close_master, machine) for machine in machines))
        for end in list(self._killers.values()):
            end()
        await asyncio.to_thread(self._pool.shutdown, cancel_futures=True)
        self._idle.shrink(0)
        shutil.rmtree(self.directory, ignore_errors=True)

    def _ask_session(
        self, machine: Machine, use: Callable[[Session], Answer], password: bytes, destination: str
    ) -> Answer:
        """Send a request to an idle session or a new one."""
        command = remote_shell(self._options.become, password=bool(password))
        idle = self._idle.take((machine, command))
        session = idle or self._open_session(machine, destination, command)
        good = False
        try:
            answer = self._log_in_and_use(session, b"" if idle else password, use)
            self._kill_waiting_sudo(machine, destination, answer)
            good = not (answer.late or answer.full or answer.cut or demands_password(answer))
            return answer
        finally:
            if good:
                self._idle.keep((machine, command), session)
            else:
                session.kill()
                session.close()

    def _stream(
        self, machine: Machine, words: str, use: Callable[[Session], Answer], password: bytes, destination: str
    ) -> Answer:
        command = remote_program(self._options.become, words, password=bool(password))
        session = self._open_session(machine, destination, command)
        try:
            answer = self._log_in_and_use(session, password, use)
            self._kill_waiting_sudo(machine, destination, answer)
            return answer
        finally:
            session.kill()
            session.close()

    def _probe_sudo(self, machine: Machine, destination: str) -> Answer:
        with self._single_use(machine, destination, sudo_probe()) as session:
            answer = session.log_in(b"", _OPEN_TIMEOUT_SECONDS)
            self._kill_waiting_sudo(machine, destination, answer)
            return answer

    def _kill_waiting_sudo(self, machine: Machine, destination: str, answer: Answer) -> None:
        """End a sudo at its prompt before its session is closed. PAM would count the end of its input, or any signal
        that it can catch, as a wrong password (https://github.com/linux-pam/linux-pam/issues/995).
        """
        if answer.sudo_pid:
            with self._single_use(machine, destination, f"kill -KILL {answer.sudo_pid}") as session:
                session.stream(lambda _: None, _OPEN_TIMEOUT_SECONDS)

    @contextmanager
    def _single_use(self, machine: Machine, destination: str, command: str) -> Iterator[Session]:
        session = self._open_session(machine, destination, command)
        try:
            with self._killed_on_close(session.kill):
                yield session
        finally:
            session.kill()
            session.close()

    def _open_session(self, machine: Machine, destination: str, command: str) -> Session:
        # close idle sessions until one more ssh client fits the limit
        self._idle.shrink(self._connections - len(self._killers) - 1)
        local = self._this_machine.needs_no_ssh(machine, destination)
        return Session(_local_shell() if local else self._ssh, destination, command, local=local)

    def _log_in_and_use(self, session: Session, password: bytes, use: Callable[[Session], Answer]) -> Answer:
        with self._killed_on_close(session.kill):
            if not password:
                return use(session)
            login = session.log_in(password, _OPEN_TIMEOUT_SECONDS)
            return replace(use(session), sudo="accepted") if login.sudo == "accepted" else login

    def _open_master(self, destination: str, *options: str) -> Answer:
        stderr = ErrorOutput()
        process = self._ssh(*options, "--", destination, ":", _err=stderr)
        with self._killed_on_close(lambda: kill(process)):
            late = wait_or_kill(process, _OPEN_TIMEOUT_SECONDS)
        return Answer(process.process.exit_code, b"", stderr.text(), late=late)

    @contextmanager
    def _killed_on_close(self, end: Callable[[], None]) -> Iterator[None]:
        self._killers[id(end)] = end
        try:
            if self._closing:
                end()
            yield
        finally:
            del self._killers[id(end)]

    def _close_master(self, machine: Machine) -> None:
        with suppress(NodeUnreachableError):  # its address is invalid, so it has no master
            process = self._ssh("-O", "exit", "--", self._destination(machine), _err=ErrorOutput())
            wait_or_kill(process, _EXIT_TIMEOUT_SECONDS)


def _do_nothing(session: Session) -> Answer:
    """Consume what login scripts have printed, so that the session can be reused."""
    return session.ask("", b":", _OPEN_TIMEOUT_SECONDS)


def _program() -> Any:
    try:
        return sh.Command("ssh")
    except sh.CommandNotFound as error:
        raise AccessError("ssh was not found on this machine's PATH", "install the OpenSSH client") from error


def _local_shell() -> Any:
    """Takes the place of ssh for this machine. Like a login, it does not inherit the client's environment."""
    environment = {"PATH": f"/usr/sbin:/usr/bin:/sbin:/bin:{os.environ.get('PATH', os.defpath)}"}
    return _command(sh.Command("/bin/sh").bake(_env=environment, _cwd="/"), ["-c", LOCAL_SHELL])


def _command(program: Any, arguments: list[str]) -> Callable[..., Any]:
    """A function that starts the program in the background."""
    start: Callable[..., Any] = program.bake(
        *arguments,
        _tty_out=False,
        _return_cmd=True,
        _no_pipe=True,
        _bg=True,
        _bg_exc=False,
        _new_session=True,
        _out_bufsize=_CHUNK,
        _err_bufsize=_CHUNK,
        _ok_code=list(range(-64, 256)),  # `require_success` looks at the exit code; a negative one is a signal
        _preexec_fn=_unblock_signals,
    )
    return safe_fork()(partial(start))


def _block_signals() -> None:
    # a forked child has Python's signal handlers until it executes ssh: Ctrl-C would be handled twice
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT, signal.SIGTERM, signal.SIGHUP})


def _unblock_signals() -> None:
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT, signal.SIGTERM, signal.SIGHUP})


def _joined(words: list[str]) -> str:
    for word in words:
        if not _WORD.fullmatch(word):
            raise ValueError(f"{word!r} may not be part of a remote command")
    return " ".join(words)
