"""How work is started under the watchdog, and what its verdicts mean. tests/node/test_watch.py runs in real time."""

import pytest

from tests.support.output import lines_with

WATCH = "/run/upgrade-cp-watch"
# Each word of /api is a response and its centiseconds. The last one repeats.
API = """
local_apiserver() { echo https://api; record local_apiserver; }
read_centiseconds() { read -r centiseconds </now; }
curl_as() {
    record curl "$5" "$6"
    read -r response later </api
    echo "${later:-$response}" >/api
    read -r now </now
    echo $((now + ${response#*:})) >/now
    echo "${response%:*}"
}
"""
# Work that nothing kills ends by itself with the code 0.
LONG = "sleep 45"


@pytest.fixture(autouse=True)
def _library(shell):
    shell.include("watch")
    shell.define(API)
    shell.write({"/now": "1000\n", "/api": "down:0\n"})


@pytest.mark.parametrize(
    ("responses", "slowness", "failing", "limit"),
    [
        ("ok:20 ok:10 ok:30", 1, "", 540),
        ("ok:3 ok:150 ok:3", 1, "", 512),
        ("ok:3 timeout:500 ok:3", 1, "", 512),
        ("ok:150", 1, "", 1100),
        ("down:5 ok:10", 2, "", 940),
        ("down:5 ok:5 down:5", 1, "", 0),
        ("ok:5", 1, "local_apiserver", 0),
    ],
)
def test_the_limit_follows_from_how_the_api_server_responded_before(shell, responses, slowness, failing, limit):
    shell.write({"/api": f"{responses}\n", f"{WATCH}/stop": "of an earlier action"})
    shell.stub("_probe_api _relay_stop kill")
    shell.define(
        '_run_watchdog() { shift; record watchdog "$@" "$(stat -c %a "$1")"; [ ! -e "$1/stop" ] || record stale; }'
    )
    done = shell.run(f"SLOWNESS={slowness}; run_watched 7 8 '' sh -c 'exit 3'; code=$?; wait; exit $code", failing)
    assert (done.code, done.text) == (3, "")
    assert f"watchdog {WATCH} {limit} 7 8 700" in done.calls
    assert (f"curl {5 * slowness} https://api/readyz" in done.calls) == (not failing)
    assert ("_probe_api" in done.calls) == bool(limit)
    assert {"_relay_stop", "stale"}.isdisjoint(done.calls)
    assert not shell.exists(WATCH)


@pytest.mark.parametrize(("responses", "warns"), [("timeout:500 timeout:500 ok:3", True), ("timeout:500 ok:3", False)])
def test_a_control_plane_that_cannot_be_watched_says_so(shell, responses, warns):
    shell.write({"/api": f"{responses}\n", "/etc/kubernetes/manifests/kube-apiserver.yaml": ""})
    shell.stub("_probe_api _run_watchdog kill")
    done = shell.run("run_watched 0 0 '' true")
    assert (done.code, done.text.startswith("Attention: ")) == (0, warns)


@pytest.mark.parametrize(("later", "limit"), [("1 9 9", 500), ("4 4 1", 500), ("3 2 9", 900), ("9 9 9", 1700)])
def test_a_brief_cpu_spike_does_not_raise_the_limit(shell, later, limit):
    shell.write({"/api": "ok:0\n", "/slowness": f"{later}\n"})
    shell.stub("_probe_api kill")
    shell.define('measure_slowness() { read -r SLOWNESS later </slowness; echo "$later" >/slowness; }')
    shell.define('_run_watchdog() { record limit "$3"; }')
    done = shell.run("SLOWNESS=4; run_watched 0 0 '' printenv SLOWNESS")
    assert f"limit {limit}" in done.calls
    assert done.text == "4", "the work keeps its own timeouts"


@pytest.mark.parametrize(
    ("verdict", "work", "code", "parts"),
    [
        ("stop 0 0", 137, 80, ["Ended: "]),
        ("silence 911 0", 137, 79, ["Ended: ", " 9.2 s", " 0.1 s"]),
        ("memory 0 55", 137, 1, ["shortage: ", " 55 MiB", " 70 MiB"]),
        ("eviction 0 55", 137, 1, ["shortage: ", " 55 MiB", "memory.available"]),
        ("finished 600 0", 0, 0, ["Attention: ", " 4.0 s", " 0.1 s"]),
        ("finished 599 0", 137, 137, []),
        ("memory 0 55", 0, 0, []),
        ("", 3, 3, []),
    ],
)
def test_a_verdict_counts_only_if_the_work_was_killed(shell, verdict, work, code, parts):
    shell.write({f"{WATCH}/verdict": f"{verdict}\n"})
    done = shell.run(f"""lasting_slowness=2 usual=1 silence_limit=900 available_limit=70 memory_shortage=
        _report_verdict {work}; code=$?; echo "${{memory_shortage:+shortage: $memory_shortage}}"; exit $code""")
    assert done.code == code
    assert [done.text] == (lines_with(done.text, *parts) if parts else [""])


def test_the_helpers_end_and_the_verdict_is_awaited(shell):
    shell.stub("_probe_api _relay_stop kill")
    shell.spy("flock")
    shell.define("_measure_api() { :; }; _run_watchdog() { /bin/sleep 0.2; echo stop 0 0; }")
    done = shell.run("SLOWNESS=2; run_watched 0 0 /stop sh -c 'exit 137'")
    assert done.code == 80
    assert len(set(done.calls[done.called.index("kill")].split()[1:])) == 2
    assert [call for call in done.calls if "flock" in call] == ["flock 7", f"flock -w 120 {WATCH}/work true"]


@pytest.mark.parametrize("failing", ["mkdir *", "flock 7"])
def test_work_does_not_start_unless_it_can_be_watched(shell, failing):
    shell.spy("mkdir flock")
    done = shell.run("run_watched 0 0 '' touch /started", failing)
    assert (done.code, done.failed) == (1, failing == "mkdir *")
    assert not shell.exists("/started")


def test_a_repair_is_isolated_but_not_watched(shell):
    done = shell.run("in_repair() { :; }; run_watched 99999999 0 / sh -c 'echo $$; exit 3'; echo $? $memory_shortage")
    assert (done.text.split(), done.calls) == (["1", "3"], ["systemctl show-environment"])


def test_a_wait_ends_on_request(shell):
    assert shell.run("exit_if_stopped; UPGRADE_CP_STOP=/stop; exit_if_stopped").code == 0
    done = shell.run("UPGRADE_CP_STOP=/; exit_if_stopped")
    assert (done.code, done.text[:7]) == (80, "Ended: ")


@pytest.fixture
def polling(shell):
    """Pauses take no time, and the work ends after three of them."""
    shell.programs(pause='record sleep "$1"; [ "$(grep -c sleep /calls)" -lt 9 ] || kill -KILL $PPID')
    shell.must("mount --bind /stand-ins/pause /bin/sleep")
    shell.define('work=77; kill() { record check; [ "$*" = "-0 77" ] && [ "$(grep -c check /calls)" -le 3 ]; }')
    return shell


def test_only_a_ready_api_server_counts_as_responding(polling):
    polling.write({"/api": "ok:0 down:0 ok:0\n"})
    done = polling.run("lasting_slowness=2 silence_limit=940 live_server=api; _probe_api | wc -l")
    assert done.text == "2"
    assert done.calls[1::3] == ["curl 9 api/readyz"] * 3
    assert done.calls[2::3] == ["sleep 2", "sleep 0.2", "sleep 2"]


@pytest.mark.parametrize(("stop_file", "pauses"), [("/missing", 3), ("/", 0)])
def test_only_a_request_to_stop_is_relayed(polling, stop_file, pauses):
    done = polling.run(f"mkdir {WATCH}; stop_file={stop_file}; _relay_stop")
    assert done.calls.count("sleep 1") == pauses
    assert polling.exists(f"{WATCH}/stop") == (not pauses)


@pytest.mark.parametrize("from_memory", [True, False])
def test_the_watchdog_runs_from_the_disk_only_if_it_must(shell, from_memory):
    shell.define("watchdog() { echo from-disk; }")
    shell.write({f"{WATCH}/responses": "", f"{WATCH}/memory/file": ""})
    if not from_memory:
        shell.programs(mount="exit 32")
    assert shell.run(f"_run_watchdog 99999 {WATCH} 0 0 0").text == ("finished 0 0" if from_memory else "from-disk")


def test_killed_work_leaves_no_process_and_no_mount(shell):
    shell.write({"/work": f"trap '' TERM; mount -t tmpfs of-the-work /tmp; setsid {LONG} & touch /stop; {LONG}"})
    assert shell.run("run_watched 0 0 /stop sh /work").code == 80
    shell.must(f"! pgrep -fx '{LONG}' && ! grep of-the-work /proc/mounts")
