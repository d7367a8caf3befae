"""When the watchdog kills work. Time is simulated: each pause takes a second, and the work takes six."""

import pytest

MIB = {
    "MemTotal": 4000,
    "MemAvailable": 1000,
    "Active(anon)": 100,
    "Inactive(anon)": 800,
    "Active(file)": 2500,
    "Inactive(file)": 50,
    "Unevictable": 300,
    "Hugetlb": 100,
}  # 200 are left for the kubelet
SLEEP = """
record sleep "$1"
IFS=. read -r now _ </uptime
echo "$((now + 1)).08 0" >/uptime
second=$((now - 99))
[ $second -lt 20 ] || kill -KILL $PPID
eval "$EVENT"
"""
KILL = """kill() {
    if [ "$*" = '-0 77' ]; then IFS=. read -r now _ </uptime; [ "$now" -lt 106 ]; else record kill "$@"; fi
}"""
RESPOND = "echo >>/watch/responses"


@pytest.fixture
def node(shell):
    shell.include("watchdog")
    shell.define(KILL)
    shell.programs(pause=SLEEP)
    meminfo = "".join(f"{name}: {mib * 1024} kB\n" for name, mib in MIB.items())
    shell.write({"/uptime": "100.08 0\n", "/meminfo": meminfo, "/watch/responses": ""})
    shell.must(
        "mount -B /uptime /proc/uptime && mount -B /meminfo /proc/meminfo && mount -B /stand-ins/pause /bin/sleep"
    )
    return shell


@pytest.mark.parametrize(
    ("limits", "event", "verdict", "seconds"),
    [
        pytest.param("200 1000 200", RESPOND, "finished 100 1000", 6, id="at the limits"),
        pytest.param("0 0 0", "", "finished 500 0", 6, id="no limits"),
        pytest.param("0 0 200", "", "finished 500 1000", 6, id="only the kubelet's limit"),
        pytest.param("0 1001 0", "", "memory 0 1000", 0, id="memory"),
        pytest.param("0 1000 201", "", "eviction 0 200", 0, id="eviction"),
        pytest.param("0 900 0", "echo MemAvailable: 2048 >/meminfo", "memory 100 2", 1, id="memory falls"),
        pytest.param("300 0 0", "", "silence 300 0", 3, id="silence"),
        pytest.param("300 0 0", f"[ $second != 1 ] || {{ {RESPOND}; {RESPOND}; }}", "silence 300 0", 4, id="later"),
        pytest.param("300 0 0", f"[ $second -lt 3 ] || {RESPOND}", "finished 300 0", 6, id="just in time"),
        pytest.param("0 0 0", "[ $second != 2 ] || : >/watch/stop", "stop 200 0", 2, id="stop"),
    ],
)
def test_work_is_killed_as_soon_as_it_exceeds_a_limit(node, limits, event, verdict, seconds):
    # Without a PATH, it cannot start anything from the disk.
    done = node.run(f"export EVENT='{event}'; PATH=/none; watchdog 77 /watch {limits}")
    assert (done.code, done.text) == (0, verdict)
    assert done.calls == ["sleep 0.2"] * seconds + ["kill -KILL 77"] * ("finished" not in verdict)


def test_a_slow_node_is_polled_less_often(node):
    assert set(node.run("SLOWNESS=2; watchdog 77 /watch 100 0 0").calls[:-1]) == {"sleep 0.2"}
    assert set(node.run("SLOWNESS=3; watchdog 77 /watch 100 0 0").calls[:-1]) == {"sleep 0.5"}


def test_the_clock_is_not_read_as_an_octal_number(node):
    assert node.run("read_centiseconds; echo $centiseconds").text == "10008"


def test_the_shell_and_sleep_run_from_memory(shell):
    shell.include("watchdog")
    assert shell.run("mkdir /memory; keep_in_memory /memory").code == 0
    devices = shell.must("stat -Lc %d / /memory /bin/sleep $(grep -o '/.*' /proc/$$/maps)").split()
    assert set(devices[2:]) == {devices[1]} != {devices[0]}


@pytest.mark.parametrize("failing", ["mount -t *", "cp /bin/sleep *", "mount --bind */sleep"])
def test_a_failed_copy_is_reported(shell, failing):
    shell.include("watchdog")
    shell.spy("mount cp")
    done = shell.run("mkdir /memory; keep_in_memory /memory", failing)
    assert (done.code, done.called[-1]) == (1, failing.split()[0])


def test_copies_that_may_not_be_executed_are_reported(shell):
    shell.include("watchdog")
    shell.define('cp() { command cp "$@" && { [ "$1" != /bin/sleep ] || chmod -x "$2"; }; }')
    assert shell.run("mkdir /memory; keep_in_memory /memory").code == 126
