"""Errors for failed ssh calls: what went wrong, and what to do about it."""

from __future__ import annotations

from kubectl_upgrade.model.errors import NodeUnreachableError
from kubectl_upgrade.world import Machine
from kubectl_upgrade.world.ssh_session import Answer

SSH_FAILED = 255
# what our programs on a node exit with when systemd does not answer them, as while the node shuts down
SYSTEMD_SILENT = 69
UNKNOWN_HOST_KEY = "its host key is not in known_hosts"
SHOW_FINGERPRINT = "ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub"
_BROKE_OFF = "the connection broke off"
# parts of OpenSSH's messages -> what went wrong, what to do; the first match counts
_CAUSES: tuple[tuple[tuple[str, ...], str, str], ...] = (
    (
        ("REMOTE HOST IDENTIFICATION HAS CHANGED",),
        "its host key is not the one in known_hosts",
        (
            f"compare the fingerprint with the node's own, read on its console ({SHOW_FINGERPRINT});"
            " only if they agree, replace the line of known_hosts that ssh names"
        ),
    ),
    (
        ("host key is known for", "Host key verification failed", "No matching host key fingerprint"),
        UNKNOWN_HOST_KEY,
        "review and confirm the key: kubectl upgrade-cp host-keys",
    ),
    (
        ("Permission denied", "Too many authentication failures", "no mutual signature"),
        "it refused the login",
        "see that ssh-add -l lists the right key and that --ssh-user is right; ssh must work without a password",
    ),
    (
        ("Could not resolve hostname",),
        "its name is unknown",
        "give it an entry in the ssh configuration, or connect by address (--ssh-to address)",
    ),
    (
        ("Connection refused",),
        "nothing listens for ssh there",
        "see that sshd runs on the node, and whether the ssh configuration names the right port",
    ),
    (
        ("timed out", "No route to host", "Network is unreachable", "Timeout, server"),
        "the network does not reach it",
        "see that the node is up and that this machine has a way to it (ProxyJump in the ssh configuration)",
    ),
    (
        (
            "Connection closed by",
            "Connection reset by",
            "kex_exchange_identification",
            "Broken pipe",
            "closed by remote",
        ),
        _BROKE_OFF,
        "the node may be starting or its sshd may limit new connections (MaxStartups); run it again",
    ),
    (
        ("Bad configuration option", "Can't open user config file", "Bad owner or permissions", "terminating, "),
        "ssh's configuration is wrong",
        "correct the file that ssh names",
    ),
)


def is_refused_handshake(answer: Answer) -> bool:
    """Whether a server closed the connection before the login, as a busy one does. Nothing has run then."""
    cause, _ = _cause(answer.stderr)
    return answer.exit_code == SSH_FAILED and cause == _BROKE_OFF and "kex_exchange_identification" in answer.stderr


def is_refused_by_jump_host(answer: Answer) -> bool:
    """Whether the refusing server was a jump host: then two ssh clients report it, ours and the one that it started."""
    return is_refused_handshake(answer) and answer.stderr.count("kex_exchange_identification") > 1


def unreachable(machine: Machine, doing: str, said: str) -> NodeUnreachableError:
    """The error for an ssh that exited with 255; `said` is its stderr."""
    cause, fix = _cause(said)
    fix = fix or f"try it by hand: ssh {machine.address} true"
    return NodeUnreachableError(
        f"{doing} on {machine.name} ({machine.address}): {cause}; ssh said: {last_lines(said)}", fix
    )


def systemd_silent(machine: Machine, doing: str, said: str) -> NodeUnreachableError:
    """The error for a node that ssh reaches, but whose systemd does not answer."""
    return NodeUnreachableError(
        f"{doing} on {machine.name} ({machine.address}): its systemd does not answer; it said: {last_lines(said)}",
        "the node may be shutting down; see systemctl status there, then run the command again",
    )


def _cause(said: str) -> tuple[str, str]:
    """What went wrong, and what to do about it if that is known."""
    known = ((cause, fix) for words, cause, fix in _CAUSES if any(word in said for word in words))
    return next(known, ("ssh did not get through", ""))


def not_root(machine: Machine, doing: str, said: str) -> NodeUnreachableError:
    """The error for a user who is not root and cannot become root."""
    become, rule = ("doas", "permit nopass") if "doas: " in said else ("sudo", "NOPASSWD, !requiretty")
    return NodeUnreachableError(
        f"{doing} on {machine.name} ({machine.address}): {become} refused; it said: {last_lines(said)}",
        f"allow that user {become} without a password or a terminal there ({rule}), or use --ssh-user root",
    )


def no_answer(machine: Machine, doing: str, when: str, said: str) -> NodeUnreachableError:
    """The error for a call that ended without an answer. What it started on the node continues."""
    return NodeUnreachableError(
        f"{doing} on {machine.name} ({machine.address}): no answer {when}; ssh said: {last_lines(said)}",
        "what runs on the node goes on; see that the node is up, then run the command again",
    )


def last_lines(said: str, lines: int = 6) -> str:
    """The last lines of a program's output, joined into one."""
    kept = [line.strip() for line in said.splitlines() if line.strip()]
    return " | ".join(kept[-lines:]) or "nothing"
