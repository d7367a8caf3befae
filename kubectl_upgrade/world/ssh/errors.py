"""Errors for failed ssh calls: what went wrong, and what to do about it."""

import re
import shlex

from kubectl_upgrade.model.errors import AccessError, LoginError, NodeUnreachableError
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.ssh.options import SshOptions
from kubectl_upgrade.world.ssh.session import LONGEST_ANSWER, Answer

SSH_FAILED = 255
# the exit code of our scripts when systemd does not respond, for example while the node shuts down
SYSTEMD_SILENT = 69
UNKNOWN_HOST_KEY = "its host key is not in known_hosts"
SHOW_FINGERPRINT = "ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub"
_NOT_ROOT = re.compile(r"(sudo|sudo-rs|doas): ")
_WRONG_MODE = re.compile(r"upgrade-cp install: (/[\w./-]+) must be owned by root and have mode 0700")
# `Permission denied (publickey,password).` with the methods that the server offers. It must be the last line: after a
# refusal by a jump host, more lines follow.
_DENIED = re.compile(r"Permission denied \(([a-z,-]+)\)\.\s*\Z")
_CLOSED = "the connection was closed"
_REFUSED = "the ssh connection was refused"
_UNREACHABLE = "it is unreachable over the network"
# parts of OpenSSH's messages -> what went wrong, what to do; the first match counts
_CAUSES: tuple[tuple[tuple[str, ...], str, str], ...] = (
    (
        ("REMOTE HOST IDENTIFICATION HAS CHANGED",),
        "its host key differs from the one in known_hosts",
        (
            f"compare the fingerprint with the one on the node's console ({SHOW_FINGERPRINT}); only if they match, "
            "replace the line of known_hosts that ssh reports"
        ),
    ),
    (
        ("host key is known for", "Host key verification failed", "No matching host key fingerprint"),
        UNKNOWN_HOST_KEY,
        "review and confirm the key: kubectl upgrade-cp host-keys",
    ),
    (
        ("Permission denied", "Too many authentication failures", "no mutual signature"),
        "authentication failed",
        "check that ssh-add -l lists the right key and that --ssh-user is correct; ssh must work without a password",
    ),
    (
        ("Could not resolve hostname",),
        "its name cannot be resolved",
        "add an entry for it to the ssh configuration, or connect by address (--ssh-to address)",
    ),
    (
        ("Connection refused",),
        _REFUSED,
        "check that sshd is running on the node, and that the ssh configuration has the right port",
    ),
    (
        ("timed out", "No route to host", "Network is unreachable", "Timeout, server"),
        _UNREACHABLE,
        "check that the node is up and that this machine has a route to it (ProxyJump in the ssh configuration)",
    ),
    (
        (
            "Connection closed by",
            "Connection reset by",
            "kex_exchange_identification",
            "Broken pipe",
            "closed by remote",
        ),
        _CLOSED,
        "the node may be booting, or its sshd may be limiting new connections (MaxStartups); run it again",
    ),
    (
        ("Bad configuration option", "Can't open user config file", "Bad owner or permissions", "terminating, "),
        "the ssh configuration is invalid",
        "correct the file that ssh reports",
    ),
)


def is_refused_handshake(answer: Answer) -> bool:
    """Whether a server closed the connection before the login, as a busy one does. Nothing has run then."""
    cause, _ = _cause(answer.stderr)
    return answer.exit_code == SSH_FAILED and cause == _CLOSED and "kex_exchange_identification" in answer.stderr


def is_refused_by_jump_host(answer: Answer) -> bool:
    """Whether the refusing server was a jump host: then two ssh clients report it, ours and the one that it started."""
    return is_refused_handshake(answer) and answer.stderr.count("kex_exchange_identification") > 1


def require_success(machine: Machine, doing: str, answer: Answer, limit_seconds: float, options: SshOptions) -> None:
    """Raise the error that describes a failed call."""
    if answer.late:
        raise no_answer(machine, doing, f"within {limit_seconds:.0f} seconds", answer.stderr)
    if answer.exit_code < 0:
        raise no_answer(
            machine, doing, f"before the ssh client was killed by signal {-answer.exit_code}", answer.stderr
        )
    if answer.cut and answer.exit_code == 0:
        raise no_answer(machine, doing, "before the session ended", answer.stderr)
    if answer.full:
        raise AccessError(
            f"{_on(machine, doing)}: it sent more than {LONGEST_ANSWER >> 20} MiB, which our scripts never do",
            f"check whether a login script prints endlessly, or a machine other than {machine.name} has this address",
        )
    if answer.exit_code == SSH_FAILED:
        raise login_error(machine, doing, answer.stderr, options)
    if answer.exit_code == SYSTEMD_SILENT:
        raise systemd_silent(machine, doing, answer.stderr)
    if answer.sudo == "denied" or (answer.exit_code in (1, 127) and _NOT_ROOT.search(answer.stderr)):
        raise not_root(machine, doing, answer.stderr)
    if answer.exit_code:
        # nologin prints its message to standard output
        output = answer.stderr.strip() or answer.stdout.decode(errors="replace")
        fix = "read the output above; on the node, check for a full disk (df) and check systemctl status"
        if exposed := _WRONG_MODE.search(output):
            fix = f"on {machine.name}, check that only root has written there, then run `chown root {exposed[1]}` and "
            fix += f"`chmod 0700 {exposed[1]}`"
        raise AccessError(
            f"{_on(machine, doing)}: exit {answer.exit_code}; output: {last_lines(output)}",
            fix,
        )


def login_error(machine: Machine, doing: str, stderr: str, options: SshOptions) -> LoginError:
    """The error for an ssh client that exited with 255."""
    cause, advice = _cause(stderr)
    command = ""
    methods = set(denied[1].split(",")) if (denied := _DENIED.search(stderr)) else set()
    if methods & {"password", "keyboard-interactive"}:
        cause = "authentication failed: the node accepts a password, but none of your ssh keys"
        advice = "check --ssh-user, or install your key (ssh-keygen creates one)"
        if "publickey" not in methods:
            cause = "authentication failed: the node accepts only a password"
            advice = "set `PubkeyAuthentication yes` in its sshd_config, reload sshd, and install your key"
        command = shlex.join(["ssh-copy-id", *options.as_typed(machine)])
    elif not advice:
        advice, command = "try it manually", shlex.join(["ssh", *options.as_typed(machine), "true"])
    if options.misses_entry_of(machine):
        by_name = f"{options.config} lists nodes by name, so add `--ssh-to name`"
        if cause in {_UNREACHABLE, _REFUSED, _CLOSED}:  # the node may simply be down
            advice += f". If no node can be reached: {by_name}"
        else:
            advice = f"{by_name}. Otherwise, {advice}"
    return LoginError(_on(machine, doing), cause, advice, output=f"ssh: {last_lines(stderr)}", command=command)


def _on(machine: Machine, doing: str) -> str:
    return f"{doing} on {machine.name} ({machine.address})"


def systemd_silent(machine: Machine, doing: str, stderr: str) -> NodeUnreachableError:
    """The error for a node that is reachable over ssh, but whose systemd does not respond."""
    return NodeUnreachableError(
        f"{_on(machine, doing)}: its systemd does not respond; stderr: {last_lines(stderr)}",
        "the node may be shutting down; check systemctl status on it, then run the command again",
    )


def _cause(stderr: str) -> tuple[str, str]:
    """What went wrong, and what to do about it if that is known."""
    known = ((cause, fix) for words, cause, fix in _CAUSES if any(word in stderr for word in words))
    return next(known, ("ssh failed", ""))


def not_root(machine: Machine, doing: str, stderr: str) -> LoginError:
    """The error for a user who is not root and cannot become root."""
    become, rule = ("doas", "permit nopass") if "doas: " in stderr else ("sudo", "NOPASSWD, !requiretty")
    return LoginError(
        _on(machine, doing),
        f"{become} refused",
        f"allow the ssh user to run /bin/sh with {become} and without a terminal (for example: {rule}), or choose "
        "another user with --ssh-user",
        output=f"stderr: {last_lines(stderr)}",
    )


def password_missing(machine: Machine, doing: str) -> LoginError:
    """The error for a sudo that demands a password which the user has not given."""
    advice = "run the command in a terminal and enter it, or use --sudo-password-file or $UPGRADE_CP_SUDO_PASSWORD"
    return LoginError(_on(machine, doing), "sudo requires a password", advice, final=True)


def password_rejected(machine: Machine, doing: str, *, accepted_before: bool) -> LoginError:
    """The error for a wrong sudo password. It is not tried again, because that could lock the account."""
    cause = "sudo rejected the password, which was tried once and on only one node"
    advice = "run the command again with the correct password"
    if accepted_before:
        cause = "sudo rejected the password, although it has worked on another node or earlier"
        advice = "give the ssh user the same password on all nodes, or NOPASSWD in sudoers; then run the command again"
    return LoginError(_on(machine, doing), cause, advice, final=True)


def no_answer(machine: Machine, doing: str, when: str, stderr: str) -> NodeUnreachableError:
    """The error for a call that ended without a response. Whatever it started on the node keeps running."""
    return NodeUnreachableError(
        f"{_on(machine, doing)}: no response {when}; ssh: {last_lines(stderr)}",
        "any action on the node keeps running; check that the node is up, then run the command again",
    )


def last_lines(stderr: str, lines: int = 6) -> str:
    """The last lines of a command's output, joined into one."""
    kept = [line.strip() for line in stderr.splitlines() if line.strip()]
    return " | ".join(kept[-lines:]) or "no output"
