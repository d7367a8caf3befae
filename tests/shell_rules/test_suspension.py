"""What an action suspends is resumed by a systemd unit, once that action has ended without doing so itself."""

import pytest

from tests.shell_rules.shell import KEEP

UNITS = "/etc/systemd/system"
UNIT = "resume-upgrade-cp-pump.service"
DIRECTORY = "/var/lib/upgrade-cp/resume-pump"
BEGIN = "begin_suspension pump start_pump"
RESTART, STOP = (f"systemctl {verb} {UNIT}" for verb in ("restart", "stop"))
ASK = "systemctl is-system-running"
# what systemd runs, in the environment of a unit
EARLY, WATCH = (
    f"env -u UPGRADE_CP_KEEP $(sed -n 's/^{key}=//p' {UNITS}/*.wants/{UNIT})" for key in ("ExecStartPre", "ExecStart")
)


@pytest.fixture(autouse=True)
def _library(shell):
    """The bundle is on the same file system as the suspension, and has a library that resumes a pump."""
    shell.write({"/var/lib/bundle/pump.sh": 'start_pump() { systemctl start pump "$UPGRADE_CP_KEEP" "$@"; }'})
    shell.must("cp /bundle/lib/*.sh /var/lib/bundle")
    shell.define("lib=/var/lib/bundle; include suspension pump")


def is_removed(shell):
    return shell.files(UNITS) == {} and not shell.exists(DIRECTORY)


def test_the_unit_is_on_disk_before_it_is_enabled_and_started(shell):
    done = shell.run(BEGIN)
    assert done.code == 0
    assert {f"{DIRECTORY}/resume.sh", f"{DIRECTORY}/pump.sh", f"{UNITS}/{UNIT}"} <= set(done.calls[0].split())
    assert done.calls[1:] == [
        *(f"sync -d {DIRECTORY}/open.new", f"sync -d {DIRECTORY}"),
        *(f"sync -d {UNITS} {UNITS}/multi-user.target.wants", RESTART),
    ]


def test_the_unit_resumes_after_the_action_was_killed_and_its_bundle_removed(shell):
    shell.run(f"{BEGIN}; kill -KILL $$")
    done = shell.run(f"rm -r $lib; {WATCH}")
    assert (done.code, done.calls[:2]) == (0, [ASK, f"systemctl start pump {KEEP}"])
    assert is_removed(shell)


def test_the_unit_does_not_recreate_the_directory_of_a_run_that_has_ended(shell):
    shell.run(BEGIN)
    assert shell.run(f"rm -r {KEEP}; {WATCH}").code == 0
    assert shell.names("/var/lib/upgrade-cp") == set()


def test_the_unit_stays_until_it_has_succeeded(shell):
    shell.run(BEGIN)
    shell.programs(sleep="")
    assert shell.run(WATCH, "systemctl start *").code == 1
    assert "Restart=on-failure" in shell.files(UNITS)[UNIT]
    assert shell.run(WATCH).code == 0


@pytest.mark.parametrize("state", ["take_over_suspension pump", "export system=stopping"])
def test_the_unit_waits_for_a_running_action_and_during_a_shutdown(shell, state):
    shell.run(f"{BEGIN} early")
    shell.programs(sleep="record sleep; kill $PPID", systemctl='[ "$1" != start ] || record "$@"; echo $system')
    assert shell.run(f"{state}; true >/calls; {EARLY} && {WATCH}; exit 0").calls == ["sleep"]


def test_an_early_call_precedes_containerd_and_the_kubelet(shell):
    shell.run(f"{BEGIN} early")
    assert "Before=containerd.service kubelet.service" in shell.files(UNITS)[UNIT]
    assert shell.run(EARLY).calls == [ASK, f"systemctl start pump {KEEP} early"]
    shell.run(f"end_suspension pump; {BEGIN}")
    assert not {"Before", "ExecStartPre"} & {line.partition("=")[0] for line in shell.files(UNITS)[UNIT].split()}


def test_an_action_that_resumes_by_itself_removes_the_unit(shell):
    done = shell.run(f"{BEGIN} && true >/calls && end_suspension pump && end_suspension pump", STOP)
    assert (done.code, done.calls[1:]) == (0, [STOP])
    assert is_removed(shell)


@pytest.mark.parametrize("removal", ["end_suspension pump", WATCH], ids=["action", "unit"])
def test_the_unit_is_disabled_on_disk_before_its_script_is_removed(shell, removal):
    """/etc and /var may be different file systems, of which a power cut can lose the changes to either."""
    shell.run(BEGIN)
    shell.programs(sync=f'[ -h $2/{UNIT} ] || [ ! -e {DIRECTORY}/resume.sh ] || record sync "$@"')
    assert f"sync -d {UNITS}/multi-user.target.wants" in shell.run(removal).calls


def test_a_unit_that_has_lost_its_directory_is_replaced(shell):
    shell.run(f"{BEGIN}; rm -r {DIRECTORY}")
    assert shell.run(BEGIN).code == 0
    assert f"systemctl start pump {KEEP}" in shell.run(WATCH).calls


@pytest.mark.parametrize("failing", ["mkdir *", "cp *", "cat", "sync */resume.sh *", "sync *wants", "ln -s *", RESTART])
def test_a_suspension_does_not_begin_without_its_unit(shell, failing):
    shell.must(f"mkdir -p {UNITS}")
    shell.spy("mkdir cp cat ln")
    assert shell.run(f"lib=/bundle/lib included=' suspension'; {BEGIN} || exit 42", failing).code == 42
    assert is_removed(shell)


def test_the_next_action_takes_over_with_its_own_run(shell):
    assert shell.run("take_over_suspension pump").code == 1
    shell.run(f"{BEGIN} && touch {DIRECTORY}/state")
    done = shell.run(f"UPGRADE_CP_KEEP=/var/lib; {BEGIN} && {BEGIN}")
    assert (done.code, done.calls.count(RESTART), shell.exists(f"{DIRECTORY}/state")) == (0, 1, True)
    assert "systemctl start pump /var/lib" in shell.run(WATCH).calls


@pytest.mark.parametrize("failing", ["sync *open.new", RESTART])
def test_a_unit_that_cannot_be_taken_over_is_kept(shell, failing):
    shell.run(BEGIN)
    assert shell.run(f"{BEGIN} || exit 42", failing).code == 42
    assert f"systemctl start pump {KEEP}" in shell.run(WATCH).calls


def test_a_unit_that_finishes_during_the_takeover_is_installed_again(shell):
    shell.run(BEGIN)
    shell.define("systemctl() { [ -e /finished ] || _remove_resume_unit pump; touch /finished; }")
    assert shell.run(BEGIN).code == 0
    assert shell.exists(f"{UNITS}/multi-user.target.wants/{UNIT}")
