"""A real sudo that demands a password. Each node is a user of one machine, and PAM records every attempt."""

import shlex
import sys

import pytest

from kubectl_upgrade.world.login.sudo_password import SudoPassword
from tests.support.local_node import stub
from tests.support.prompts import answer_on_a_terminal
from tests.support.sudo_client import client

__all__ = ["stub"]  # a fixture

PASSWORD = "touch /tmp/ran; 'ä\" $(touch /tmp/ran) \\ "  # noqa: S105 - of users in a private machine
NODES = ("cp1", "w1", "w2")
PROMPT = b"sudo password for "
# logs in to each node from a process of its own, as `apply DIR` does for each cluster
FLEET = f"""
from kubectl_upgrade.cli.connecting.password_sources import sudo_password
from kubectl_upgrade.cli.waves.children import Children, Exit
from tests.support.sudo_client import client

password = sudo_password(None)
password.share_with_children()

def work(name):
    with client(password) as run:
        return run(name)

with Children() as children:
    for name in {NODES}:
        children.start(name, lambda: work(name))
    while children:
        for event in children.events(1):
            print(event.result if isinstance(event, Exit) else event.text)
"""


@pytest.fixture
def node(bare, stub):
    bare.write("/passwords", "".join(f"{name}:{PASSWORD}\n" for name in NODES))
    bare.must("; ".join([*(f"useradd {name}" for name in NODES), "chpasswd </passwords", ": >/attempts"]))
    bare.must('echo "127.0.0.1 $(uname -n)" >>/etc/hosts')
    rules = "".join(f"{name} ALL=(ALL) ALL\n" for name in NODES)
    bare.write("/etc/sudoers", f"Defaults timestamp_timeout=0\nDefaults use_pty\n{rules}", 0o440)
    bare.write("/record", '#!/bin/sh\necho "$PAM_USER" >>/attempts\n')
    pam = (
        "auth requisite pam_exec.so seteuid expose_authtok /record\nauth required pam_unix.so nodelay use_first_pass\n"
    )
    bare.write("/etc/pam.d/sudo", f"{pam}account required pam_unix.so\nsession required pam_permit.so\n", 0o644)
    stub(
        "for word; do shift; case $word in -O) exit ;; --) break ;; esac; done\nPATH=$PATH:/usr/sbin\n"
        f'{shlex.join(bare.command())} setpriv --reuid="$1" --regid="$1" --clear-groups '
        '''setsid --wait sh -c "echo Welcome; $2"'''
    )
    yield bare
    assert not bare.file("/tmp/ran").exists()  # noqa: S108 - in the private machine


def attempts(node):
    return sorted(node.file("/attempts").read_text().split())


def test_only_nodes_that_demand_the_password_get_it_and_only_once_per_session(node):
    node.must("echo 'w2 ALL=(ALL) NOPASSWD: ALL' >>/etc/sudoers")
    with client(PASSWORD) as run:
        for _ in range(3):
            assert run(*NODES) == ["root"] * 3
        assert run("cp1", script="cat /proc/*/cmdline /proc/*/environ | grep -ac 'tmp/ra[n]' || true") == ["0"]
    assert attempts(node) == ["cp1", "w1"]


def test_a_wrong_password_is_tried_once_on_one_node(node):
    with client("wrong") as run:
        (cause,) = {*run(*NODES, *NODES), *run(*NODES)}
    assert "rejected" in cause
    node.must("while pgrep -x -r R,S,D sudo; do sleep 0.1; done")
    assert len(attempts(node)) == 1


def test_a_node_with_another_password_is_tried_once_and_does_not_affect_the_others(node):
    node.must("echo w1:other | chpasswd")
    with client(PASSWORD) as run:
        assert run("cp1") == ["root"]
        (cause,) = {*run("w1", "w1"), *run("w1")}
        assert "another node" in cause
        assert run("w2") == ["root"]
    assert attempts(node) == list(NODES)


def test_a_password_that_changes_during_a_run_is_not_repeated(node):
    with client(PASSWORD) as run:
        assert run("cp1", script="echo cp1:other | chpasswd; id -un") == ["root"]
        for _ in range(2):
            assert "rejected" in run("cp1", script="/dev/null", take=lambda output: output.read())[0]
    assert attempts(node) == ["cp1", "cp1"]


@pytest.mark.parametrize("rule", ["", "w1 ALL=(ALL) /usr/bin/id"])
def test_a_user_whom_sudoers_does_not_allow_is_not_told_that_the_password_is_wrong(node, rule):
    node.must(f"sed -i 's|^w1.*|{rule}|' /etc/sudoers")
    with client(PASSWORD) as run:
        assert run("w1") == ["sudo refused"]
        assert run("cp1") == ["root"]


def test_without_a_password_nothing_is_tried(node):
    with client("") as run:
        assert set(run(*NODES)) == {"sudo requires a password"}
    assert attempts(node) == []


def test_a_backup_is_streamed_unchanged(node):
    node.must("head -c 3000000 /dev/urandom >/backup; chmod 600 /backup; echo 'cat /backup >&2; cat /backup' >/send")
    received = []
    with client(PASSWORD) as run:
        run("cp1", script="/send", take=lambda output: received.append(output.read()))
    assert received[-1] == b"Welcome\n" + node.file("/backup").read_bytes()


def test_a_password_that_sudo_leaves_unread_reaches_no_shell(node):
    """PAM prompts, but then accepts another proof, such as a fingerprint."""
    node.write(
        "/usr/bin/sudo",
        '#!/bin/sh\n[ "$1" = -S ] || { echo "sudo: a password is required" >&2; exit 1; }\n'
        'printf %s "$3" >&2; sleep 0.5; shift 4; exec "$@"\n',
    )
    node.write("/touch", "touch /tmp/ran\n")
    with client("mark 0 /touch") as run:
        assert run("cp1") == ["cp1"]


@pytest.mark.parametrize(("typed", "result", "tried"), [(PASSWORD, "['root']", 3), ("mistyped", "rejected", 1)])
def test_the_processes_of_a_fleet_share_one_prompt_and_one_first_attempt(node, typed, result, tried):
    code, shown = answer_on_a_terminal([sys.executable, "-c", FLEET], PROMPT, f"{typed}\n")
    assert (code, shown.count(PROMPT.decode()), shown.count(result)) == (0, 1, 3), shown
    assert typed not in shown
    assert len(attempts(node)) == tried


FAILLOCK = """auth required pam_faillock.so preauth silent nodelay
auth sufficient pam_unix.so nodelay
auth required pam_faillock.so authfail nodelay
auth required pam_deny.so
account required pam_faillock.so
account required pam_unix.so
session required pam_permit.so
"""


@pytest.fixture(params=["this sudo", "sudo 1.9.9"])
def locking(node, request):
    """A node that locks an account after three failures. Older sudos also call PAM for `sudo -n`."""
    node.must("rm -rf /run/faillock; mkdir /run/faillock")
    node.write("/etc/pam.d/sudo", FAILLOCK, 0o644)
    if request.param == "sudo 1.9.9":
        node.must("echo 'Defaults noninteractive_auth' >>/etc/sudoers")
    return node


def failures(node):
    node.must("while pgrep -x -r R,S,D sudo; do sleep 0.1; done")
    return sum(node.must(f"faillock --user {name}").count(" V\n") for name in NODES)


def entered(password):
    async def ask(_):
        return password.encode()

    return SudoPassword(ask=ask)


@pytest.mark.before_release
@pytest.mark.parametrize("given", [str, entered])
def test_each_typo_counts_once_towards_a_lockout(locking, given):
    for typos in (1, 2):
        with client(given("mistyped")) as run:
            assert all("rejected" in cause for cause in run("cp1", "cp1", "cp1") + run("w1", "w2"))
        assert failures(locking) == typos
    with client(given(PASSWORD)) as run:
        assert run(*NODES) == ["root"] * 3


def test_a_password_that_changes_during_a_run_counts_once(locking):
    with client(PASSWORD) as run:
        assert run("cp1", script="echo cp1:other | chpasswd; id -un") == ["root"]
        assert "rejected" in run("cp1", script="/dev/null", take=lambda output: output.read())[0]
    assert failures(locking) == 1


def test_nobody_is_asked_for_a_password_that_no_node_needs(node):
    node.must("echo 'w2 ALL=(ALL) NOPASSWD: ALL' >>/etc/sudoers")
    with client(SudoPassword(ask=pytest.fail)) as run:
        assert run("w2", "root") == ["root"] * 2
