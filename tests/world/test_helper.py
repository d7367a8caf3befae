"""helper.sh, the program on a node, run by dash: every verb, every state and every refusal."""

import os
import signal
import subprocess
import time
from pathlib import Path

import pytest

from kubectl_upgrade.model.names import PREPARE_RUN_ID, REPAIR_RUN_SUFFIX
from tests.support import golden
from tests.support.local_node import LocalNode

RUN = "0123456789abcdef" * 2
OWNER, RIVAL = "0" * 16, "1" * 16
OTHER = "f" * 32
UNIT = "upgrade-cp-01234567-0123456789ab-1"
NEXT = "upgrade-cp-01234567-0123456789ab-2"


@pytest.fixture
def node(local_node: LocalNode) -> LocalNode:
    local_node.install()
    assert answer(local_node, "fence", RUN, "1", OWNER) == "raised unused"
    return local_node


def answer(local_node: LocalNode, *words: str) -> str:
    """The helper's answer, without the output that follows it."""
    done = local_node.call(*words)
    assert done.returncode == 0, done
    mark, answer = done.stdout.split(b"\n", 1)[0].decode().split(": ", 1)
    assert mark == "upgrade-cp"
    return answer


def ended(local_node: LocalNode, unit: str = UNIT) -> tuple[str, bytes]:
    done = local_node.call("wait", unit, "20", "0")
    answer, output = done.stdout.split(b"\n", 1)
    return answer.decode().removeprefix("upgrade-cp: "), output


def wait_until_started(local_node: LocalNode) -> None:
    while not (local_node.base / "units" / UNIT / "output").exists():
        assert answer(local_node, "wait", UNIT, "0", "0") == "running"


def let_action_end(local_node: LocalNode) -> None:
    kept = local_node.base / f"keep-{RUN}"
    kept.mkdir(exist_ok=True)  # the action may not have begun yet
    (kept / "go").touch()


def test_an_action_runs_and_is_recorded(node: LocalNode) -> None:
    assert answer(node, "wait", UNIT, "0", "0") == "absent"
    assert answer(node, "start", RUN, "1", OWNER, UNIT, "print", "v1.35.4", "none") == "started"
    assert ended(node) == ("exited 0", b"v1.35.4 none\nto stderr\n")
    start = (node.base / "units" / UNIT / "start").read_text().splitlines()
    boot_id = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    assert [start[0], *start[2:]] == [f"boot-id {boot_id}", f"fence {RUN} 1 {OWNER}", "action print v1.35.4 none"]
    assert abs(int(start[1].removeprefix("started ")) - (node.base / "fence").stat().st_mtime) < 60


def test_a_repair_suspends_a_run_and_leaves_its_records(node: LocalNode) -> None:
    repair, unit = "a" * 20 + REPAIR_RUN_SUFFIX, "upgrade-cp-aaaaaaaa-0123456789ab-1"
    answer(node, "start", RUN, "1", OWNER, UNIT, "fail")
    ended(node)
    assert answer(node, "fence", repair, "1", RIVAL) == "raised"
    held = f"held {repair} 1 {RIVAL}"
    assert answer(node, "start", RUN, "1", OWNER, NEXT, "print") == held
    assert answer(node, "fence", RUN, "2", OWNER) == held
    assert answer(node, "fence", "b" * 20 + REPAIR_RUN_SUFFIX, "1", OWNER) == held
    assert answer(node, "start", repair, "1", RIVAL, unit, "print") == "started"
    ended(node, unit)
    assert answer(node, "release", repair, "1", RIVAL) == "released"
    assert (ended(node)[0], ended(node, unit)[0]) == ("exited 7", "absent")
    assert answer(node, "start", RUN, "1", OWNER, NEXT, "print") == "started"


def test_an_exit_code_is_kept(node: LocalNode) -> None:
    answer(node, "start", RUN, "1", OWNER, UNIT, "fail")
    assert ended(node) == ("exited 7", b"no\n")
    assert (node.base / "units" / UNIT / "exit").read_text() == "7       \n"


def test_a_pipe_that_is_closed_early_prints_no_error(node: LocalNode) -> None:
    answer(node, "start", RUN, "1", OWNER, UNIT, "piped")
    assert ended(node) == ("exited 0", b"enough\n")


def test_a_unit_survives_an_oom_kill_of_one_process(node: LocalNode) -> None:
    answer(node, "start", RUN, "1", OWNER, UNIT, "print")
    assert (ended(node)[0], (node.stubs / "oom-policy").read_text()) == ("exited 0", "continue\n")


def test_a_systemd_without_oom_policies_starts_the_unit(node: LocalNode) -> None:
    (node.stubs / "systemd-239").touch()
    assert answer(node, "start", RUN, "1", OWNER, UNIT, "print") == "started"
    assert ended(node)[0] == "exited 0"


def test_needrestart_ignores_the_units_until_the_node_is_released(node: LocalNode) -> None:
    (directory := node.stubs / "needrestart/conf.d").mkdir(parents=True)
    answer(node, "start", RUN, "1", OWNER, UNIT, "print")
    ended(node)
    (exception,) = directory.glob("*.conf")
    # needrestart evaluates the file, and then matches each unit in this way
    code = r"""our %nrconf = (blacklist_rc => []); do shift or die;
        for my $rc (@ARGV) { print "$rc\n" unless grep { $rc =~ /$_/ } @{$nrconf{blacklist_rc}} }"""
    units = (f"{UNIT}.service", "resume-upgrade-cp-kubelet.service", "cron.service")
    restarted = subprocess.check_output(["perl", "-e", code, exception, *units], text=True)
    assert restarted.split() == ["cron.service"]
    assert answer(node, "release", RUN, "1", OWNER) == "released"
    assert not list(directory.iterdir())


def test_an_action_gets_a_clean_environment(node: LocalNode) -> None:
    answer(node, "start", RUN, "1", OWNER, UNIT, "environment")
    state, output = ended(node)
    lines = output.decode().splitlines()
    assert state == "exited 0"
    names = [line.split("=")[0] for line in lines[:-3]]
    assert names == ["HOME", "LC_ALL", "PATH", "PWD", "SLOWNESS", "UPGRADE_CP_KEEP", "UPGRADE_CP_STOP"]
    assert lines[-3:] == ["0022", "/", "/dev/null"]
    assert (node.base / f"keep-{RUN}" / "file").read_text() == "kept\n"


def test_nothing_else_starts_while_an_action_runs(node: LocalNode) -> None:
    assert answer(node, "start", RUN, "1", OWNER, UNIT, "slow") == "started"
    assert answer(node, "start", RUN, "1", OWNER, UNIT, "slow") == "attached"
    assert answer(node, "start", RUN, "1", OWNER, NEXT, "print") == f"busy {UNIT}"
    assert answer(node, "wait", UNIT, "0", "0") == "running"
    let_action_end(node)
    state, output = ended(node)
    assert state == "exited 0"
    assert output.startswith(b"begun\n")
    assert output.endswith(b"over\n")
    assert answer(node, "start", RUN, "1", OWNER, UNIT, "slow") == "attached"
    assert answer(node, "start", RUN, "1", OWNER, NEXT, "print") == "started"


def test_a_wait_ends_as_soon_as_the_action_does(node: LocalNode) -> None:
    answer(node, "start", RUN, "1", OWNER, UNIT, "slow")
    with subprocess.Popen(["dash", node.helper, "wait", UNIT, "30", "0"], stdout=subprocess.PIPE) as waiting:
        with pytest.raises(subprocess.TimeoutExpired):
            waiting.wait(1)
        let_action_end(node)
        out, _ = waiting.communicate(timeout=10)
    assert out.startswith(b"upgrade-cp: exited 0\n")


def test_a_wait_that_times_out_says_that_the_action_still_runs(node: LocalNode) -> None:
    answer(node, "start", RUN, "1", OWNER, UNIT, "slow")
    began = time.monotonic()
    assert answer(node, "wait", UNIT, "1", "0") == "running"
    assert time.monotonic() - began < 25, "it waited for the longest time, not for the given one"


def test_a_killed_action_ends_the_wait(node: LocalNode) -> None:
    answer(node, "start", RUN, "1", OWNER, UNIT, "slow")
    with subprocess.Popen(["dash", node.helper, "wait", UNIT, "30", "0"], stdout=subprocess.PIPE) as waiting:
        wait_until_started(node)
        os.killpg(node.pid(UNIT), signal.SIGKILL)
        out, _ = waiting.communicate(timeout=10)
    assert out.startswith(b"upgrade-cp: stopped\n")
    assert answer(node, "start", RUN, "1", OWNER, UNIT, "slow") == "attached"
    assert answer(node, "start", RUN, "1", OWNER, NEXT, "print") == "started"


def test_only_the_holder_of_the_fence_may_ask_an_action_to_stop(node: LocalNode) -> None:
    assert answer(node, "stop", RUN, "1", OWNER, UNIT) == "absent"
    answer(node, "start", RUN, "1", OWNER, UNIT, "stoppable")
    assert answer(node, "stop", RUN, "1", RIVAL, UNIT) == f"held {RUN} 1 {OWNER}"
    assert not (node.base / "units" / UNIT / "stop").exists()
    assert answer(node, "stop", RUN, "1", OWNER, UNIT) == "asked"
    assert ended(node)[0] == "exited 80"


def test_a_request_does_not_wait_for_an_action_that_has_ended(node: LocalNode) -> None:
    pipes = node.base / f"keep-{RUN}" / "pipes"
    pipes.mkdir(parents=True)
    for name in ("in", "out"):
        os.mkfifo(pipes / name)
    answer(node, "start", RUN, "1", OWNER, UNIT, "deaf")
    wait_until_started(node)
    ask = ["dash", node.helper, "ask", RUN, "1", OWNER]
    assert subprocess.check_output(ask, input=b"hello", timeout=60) == b"upgrade-cp: replies\n"
    assert ended(node) == ("exited 0", b"hello")
    assert subprocess.check_output(ask, input=b"again", timeout=60) == b"upgrade-cp: absent\n"


def test_a_release_removes_what_killed_backups_have_left(node: LocalNode) -> None:
    for unit, *further in ((UNIT,), (NEXT, "ffffffff", "5")):
        answer(node, "start", RUN, "1", OWNER, unit, "backup-etcd", "v1.35.4", *further)
        ended(node, unit)
    assert answer(node, "release", RUN, "1", OWNER) == "released"
    assert (node.base.parent / "removed").read_text() == "01234567-v1.35.4 ffffffff-v1.35.4\n"


def test_a_run_is_not_a_rollback_because_one_was_prepared(local_node: LocalNode) -> None:
    local_node.install()
    kept = local_node.base / f"keep-{PREPARE_RUN_ID}"
    kept.mkdir()
    (kept / "rollback").touch()
    answer(local_node, "fence", RUN, "1", OWNER)
    answer(local_node, "start", RUN, "1", OWNER, UNIT, "print")
    ended(local_node)
    assert not list(local_node.base.glob("keep-*/rollback"))


@pytest.mark.parametrize("run", [PREPARE_RUN_ID, RUN], ids=["released", "taken over"])
def test_the_snapshot_of_a_trial_does_not_outlive_prepare(local_node: LocalNode, run: str) -> None:
    local_node.install()
    kept = local_node.base / f"keep-{PREPARE_RUN_ID}"
    kept.mkdir()
    for name in ("trial-snapshot", "package.deb"):
        (kept / name).touch()
    answer(local_node, "fence", run, "1", OWNER)
    if run == RUN:
        answer(local_node, "start", run, "1", OWNER, UNIT, "print")
        ended(local_node)
    else:
        answer(local_node, "release", run, "1", OWNER)
    assert [file.name for file in local_node.base.glob("keep-*/*")] == ["package.deb"]


def reboot(node: LocalNode) -> None:
    start = node.base / "units" / UNIT / "start"
    lines = start.read_text().splitlines()
    start.write_text("\n".join(["boot-id 00000000-0000-0000-0000-000000000000", *lines[1:]]) + "\n")


def test_an_action_is_interrupted_by_a_reboot(node: LocalNode) -> None:
    answer(node, "start", RUN, "1", OWNER, UNIT, "slow")
    reboot(node)
    assert answer(node, "wait", UNIT, "20", "0") == "interrupted"


def test_an_action_that_a_shutdown_ends_has_not_failed(node: LocalNode) -> None:
    (node.stubs / "halts").touch()
    answer(node, "start", RUN, "1", OWNER, UNIT, "fail")
    assert answer(node, "wait", UNIT, "2", "0") == "running", "it cannot be started again before the reboot"
    assert answer(node, "start", RUN, "1", OWNER, NEXT, "fail") == f"busy {UNIT}"
    (node.stubs / "halts").unlink()
    reboot(node)
    assert ended(node) == ("interrupted", b"no\n")
    assert answer(node, "start", RUN, "1", OWNER, NEXT, "fail") == "started"
    assert ended(node, NEXT) == ("exited 7", b"no\n")


def test_a_sigterm_of_a_shutdown_may_be_recorded(node: LocalNode) -> None:
    answer(node, "start", RUN, "1", OWNER, UNIT, "fail")
    assert ended(node)[0] == "exited 7"
    (node.base / "units" / UNIT / "exit").write_text("143     \n")
    assert ended(node)[0] == "exited 143", "somebody has ended it"
    reboot(node)
    assert ended(node)[0] == "interrupted"


def test_an_action_without_an_answer_from_systemd_has_no_state(node: LocalNode) -> None:
    answer(node, "start", RUN, "1", OWNER, UNIT, "slow")
    (node.stubs / "silent").touch()
    for words in (("wait", UNIT, "0", "0"), ("start", RUN, "1", OWNER, NEXT, "print"), ("release", RUN, "1", OWNER)):
        done = node.call(*words)
        assert (done.returncode, done.stdout) == (69, b"")
        assert b"systemd does not say" in done.stderr


def test_an_action_that_systemd_refuses_is_not_recorded(node: LocalNode) -> None:
    (node.stubs / "refuse").touch()
    golden.check(answer(node, "start", RUN, "1", OWNER, UNIT, "print"))
    assert answer(node, "wait", UNIT, "0", "0") == "absent"
    (node.stubs / "refuse").unlink()
    assert answer(node, "start", RUN, "1", OWNER, UNIT, "print") == "started"


def test_output_is_sent_in_parts_byte_for_byte(node: LocalNode) -> None:
    answer(node, "start", RUN, "1", OWNER, UNIT, "binary")
    ended(node)
    whole = b"a\xff\x00\xc3\xa4" + "ä\n".encode() * (131072 // 3) + "ä\n".encode()[: 131072 % 3]
    parts = []
    offset = 0
    while part := node.call("wait", UNIT, "0", str(offset)).stdout.split(b"\n", 1)[1]:
        assert len(part) <= 65536
        parts.append(part)
        offset += len(part)
    assert b"".join(parts) == whole


def test_a_node_with_a_recorded_action_is_not_unused(node: LocalNode) -> None:
    assert answer(node, "fence", RUN, "1", OWNER) == "raised unused"
    answer(node, "start", RUN, "1", OWNER, UNIT, "print")
    ended(node)
    assert answer(node, "fence", RUN, "2", OWNER) == "raised"


@pytest.mark.parametrize(
    ("fence", "raised"),
    [
        ((RUN, "1", OWNER), True),
        ((RUN, "2", OWNER), True),
        ((RUN, "2", RIVAL), True),
        ((RUN, "1", RIVAL), False),
        ((RUN, "0", OWNER), False),
        ((OTHER, "9", OWNER), False),
    ],
)
def test_a_fence_is_never_lowered(node: LocalNode, fence: tuple[str, str, str], raised: bool) -> None:  # noqa: FBT001 - a parameter
    assert answer(node, "fence", *fence) == ("raised unused" if raised else f"held {RUN} 1 {OWNER}")
    assert (node.base / "fence").read_text() == (" ".join(fence) if raised else f"{RUN} 1 {OWNER}") + "\n"


@pytest.mark.parametrize("fence", [(RUN, "0", OWNER), (RUN, "2", OWNER), (RUN, "1", RIVAL), (OTHER, "1", OWNER)])
def test_only_the_holder_of_the_fence_may_start(node: LocalNode, fence: tuple[str, str, str]) -> None:
    assert answer(node, "start", *fence, UNIT, "print") == f"held {RUN} 1 {OWNER}"
    assert answer(node, "wait", UNIT, "0", "0") == "absent"


def test_without_a_fence_nothing_starts(node: LocalNode) -> None:
    (node.base / "fence").unlink()
    assert answer(node, "start", RUN, "1", OWNER, UNIT, "print") == "held none"


def test_a_damaged_fence_belongs_to_nobody(node: LocalNode) -> None:
    (node.base / "fence").write_text("")
    assert answer(node, "start", RUN, "1", OWNER, UNIT, "print") == "held "
    assert answer(node, "fence", RUN, "2", OWNER) == "held "
    assert answer(node, "release", RUN, "1", OWNER) == "held "


def test_a_release_removes_everything(node: LocalNode) -> None:
    """Also what the run has brought before the operator installed another version of this tool."""
    answer(node, "start", RUN, "1", OWNER, UNIT, "print")
    ended(node)
    (node.base / "bundle-of-another-version").mkdir()
    (node.base / "bundle-of-another-version.ours").touch()
    assert answer(node, "release", RUN, "1", OWNER) == "released"
    assert not node.base.exists()


def test_a_release_keeps_a_bundle_that_the_administrator_installed(node: LocalNode) -> None:
    node.helper.parent.with_name(f"{node.bundle.name}.ours").unlink()
    assert answer(node, "release", RUN, "1", OWNER) == "released"
    assert [entry.name for entry in node.base.iterdir()] == [node.bundle.name]
    assert answer(node, "release", RUN, "1", OWNER) == "released"


def test_a_release_by_a_later_epoch_is_accepted(node: LocalNode) -> None:
    """A worker that was finished before a take-over still has the earlier epoch."""
    answer(node, "start", RUN, "1", OWNER, UNIT, "print")
    ended(node)
    assert answer(node, "release", RUN, "2", RIVAL) == "released"
    assert not node.base.exists()


@pytest.mark.parametrize("fence", [(RUN, "0", OWNER), (RUN, "1", RIVAL), (OTHER, "2", OWNER)])
def test_a_release_by_another_run_changes_nothing(node: LocalNode, fence: tuple[str, str, str]) -> None:
    assert answer(node, "release", *fence) == f"held {RUN} 1 {OWNER}"
    assert (node.base / "fence").exists()


def test_a_release_is_refused_while_an_action_runs(node: LocalNode) -> None:
    answer(node, "start", RUN, "1", OWNER, UNIT, "slow")
    assert answer(node, "release", RUN, "1", OWNER) == f"busy {UNIT}"
    let_action_end(node)
    assert ended(node)[0] == "exited 0"


def test_a_file_of_a_backup_is_sent_byte_for_byte(node: LocalNode) -> None:
    content = bytes(range(256)) * 1000 + b"\nupgrade-cp: sends 1\n"
    node.save("etcd.db", content)
    done = node.call("fetch", RUN, "1", OWNER, "v1.35.4", "etcd.db")
    assert (done.returncode, done.stdout) == (0, b"upgrade-cp: sends %d\n" % len(content) + content)


def test_only_an_on_demand_backup_is_sent_by_its_name(node: LocalNode) -> None:
    name = "ffffffff-v1.35.4"
    node.save("etcd.db", b"x", name)
    assert answer(node, "fetch", RUN, "1", OWNER, name, "etcd.db") == "absent"
    node.save(".on-demand", b"", name)
    assert node.call("fetch", RUN, "1", OWNER, name, "etcd.db").stdout == b"upgrade-cp: sends 1\nx"


def test_a_backup_of_another_run_or_version_is_not_sent(node: LocalNode) -> None:
    node.save("etcd.db", b"x", "ffffffff-v1.35.4")
    node.save("etcd.db", b"x", "01234567-v1.35.3")
    assert answer(node, "fetch", RUN, "1", OWNER, "v1.35.4", "etcd.db") == "absent"


@pytest.mark.parametrize("fence", [(RUN, "0", OWNER), (RUN, "2", OWNER), (RUN, "1", RIVAL), (OTHER, "1", OWNER)])
def test_only_the_holder_of_the_fence_may_fetch_backups(node: LocalNode, fence: tuple[str, str, str]) -> None:
    node.save("etcd.db", b"x")
    node.save("etcd.db", b"x", f"{OTHER[:8]}-v1.35.4")
    assert node.call("fetch", *fence, "v1.35.4", "etcd.db").stdout == f"upgrade-cp: held {RUN} 1 {OWNER}\n".encode()


@pytest.mark.parametrize("brought", [False, True])
def test_work_between_runs_leaves_only_what_it_has_brought(local_node: LocalNode, *, brought: bool) -> None:
    local_node.install()
    assert answer(local_node, "fence", PREPARE_RUN_ID, "1", OWNER) == "raised unused"
    answer(local_node, "start", PREPARE_RUN_ID, "1", OWNER, UNIT, "print")
    assert ended(local_node)[0] == "exited 0"
    if brought:
        (local_node.base / f"keep-{PREPARE_RUN_ID}" / "package.deb").touch()
    assert answer(local_node, "release", PREPARE_RUN_ID, "1", OWNER) == "released"
    assert local_node.base.exists() == brought


def test_a_release_keeps_backups(node: LocalNode) -> None:
    node.save("etcd.db", b"x")
    assert answer(node, "release", RUN, "1", OWNER) == "released"
    assert (node.backups / "01234567-v1.35.4" / "etcd.db").read_bytes() == b"x"


@pytest.mark.parametrize(
    "words",
    [
        (),
        ("fetch", RUN, "1", OWNER, "v1.35.4"),
        ("fetch", RUN, "1", OWNER, "v1.35.4", "shadow"),
        ("fetch", RUN, "1", OWNER, "v1.35.4", "../../../../etc/shadow"),
        ("fetch", RUN, "1", OWNER, "v1/../..", "etcd.db"),
        ("fetch", RUN, "1", OWNER, "ffffffff-v1/../..", "etcd.db"),
        ("fetch", RUN, "1", OWNER, "", "etcd.db"),
        ("fetch", RUN, "1", OWNER, "v" + "1" * 80, "etcd.db"),
        ("fetch", RUN, "1", OWNER, "latest", "etcd.db"),
        ("fetch", RUN[:-1], "1", OWNER, "v1.35.4", "etcd.db"),
        ("fence", RUN, "1"),
        ("fence", RUN[:-1], "1", OWNER),
        ("fence", RUN, "01", OWNER),
        ("fence", RUN, "1234567890", OWNER),
        ("fence", RUN, "-1", OWNER),
        ("fence", RUN, "1", OWNER[1:]),
        ("fence", RUN, "1", "g" * 16),
        ("fence", "../../../../../../etc/cron.d/evil", "1", OWNER),
        ("start", RUN, "1", OWNER, "upgrade-cp-../x", "print"),
        ("start", RUN, "1", OWNER, "sshd", "print"),
        ("start", RUN, "1", OWNER, UNIT, "nothing"),
        ("start", RUN, "1", OWNER, UNIT, "../helper"),
        ("start", RUN, "1", OWNER, UNIT, "-x"),
        ("start", RUN, "1", OWNER, UNIT, "print", "$(touch /tmp/canary)"),
        ("start", RUN, "1", OWNER, UNIT, "print", "-x"),
        ("start", RUN, "1", OWNER, UNIT, "print", "a b"),
        ("start", RUN, "1", OWNER, UNIT, "print", "a\nb"),
        ("start", RUN, "1", OWNER, UNIT, "print", ""),
        ("start", RUN, "1", OWNER, UNIT, "print", "a" * 257),
        ("wait", UNIT, "31", "0"),
        ("wait", UNIT, "1", "-1"),
        ("wait", "upgrade-cp-", "1", "0"),
        ("run", UNIT, "print"),
        ("eval", "true"),
    ],
)
def test_invalid_arguments_are_refused(node: LocalNode, words: tuple[str, ...]) -> None:
    before = sorted(node.base.rglob("*"))
    done = node.call(*words)
    assert (done.returncode, done.stdout) == (64, b"")
    assert sorted(node.base.rglob("*")) == before


def test_a_finished_action_never_runs_again(node: LocalNode) -> None:
    answer(node, "start", RUN, "1", OWNER, UNIT, "print")
    ended(node)
    assert node.call("run", UNIT, "print").returncode == 64


def test_only_one_of_many_simultaneous_starts_succeeds(node: LocalNode) -> None:
    units = [f"upgrade-cp-01234567-0123456789ab-{number}" for number in range(1, 7)]
    calls = [
        subprocess.Popen(["dash", node.helper, "start", RUN, "1", OWNER, unit, "slow"], stdout=subprocess.PIPE)
        for unit in units
    ]
    answers = [call.communicate(timeout=20)[0].decode().strip() for call in calls]
    assert answers.count("upgrade-cp: started") == 1
    assert len([answer for answer in answers if answer.startswith("upgrade-cp: busy ")]) == 5
