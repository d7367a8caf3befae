"""The node kills a trial, a forecast or a backup that hurts it. Real ones are in tests/e2e/test_trial_size.py."""

import json
import os

import pytest

from tests.node.manifests import manifest
from tests.support import golden
from tests.support.node.kubeconfigs import kubeconfig
from tests.support.node.machine import KEEP

# It ignores SIGTERM, and has left the work's session.
STUBBORN = "setsid sh -c 'trap \"\" TERM; exec sleep 77' &"
# /api says how the live API server responds.
CURL = "#!/bin/sh\n. /api\n"
HANGS = "echo 'sleep 60' >/api"


def meminfo(available=3000, active_file=500, huge_pages=0):
    mib = {
        "MemTotal": 4000,
        "MemAvailable": available,
        "Active(anon)": 100,
        "Inactive(anon)": 800,
        "Active(file)": active_file,
        "Inactive(file)": 50,
        "Unevictable": 0,
        "Hugetlb": huge_pages,
    }
    return "".join(f"{name}: {value * 1024:>9} kB\n" for name, value in mib.items())


@pytest.fixture
def node(bare):
    bare.write("/etc/kubernetes/manifests/kube-apiserver.yaml", manifest("kube-apiserver", "--advertise-address=::1"))
    bare.write("/etc/kubernetes/kubelet.conf", kubeconfig())
    bare.program("curl", CURL)
    bare.write("/api", "printf ok")
    bare.write("/meminfo", meminfo())
    bare.must("mount --bind /meminfo /proc/meminfo")
    return bare


def watched(node, work, limits="1000 200", keep=KEEP, launcher=""):
    """Run the work under the watch, which must leave no process of it, and no file."""
    node.write("/job", f"{STUBBORN}\n{work}\n")
    node.write(
        "/action",
        f"""UPGRADE_CP_KEEP={keep}; lib=/srv/lib; . $lib/action.sh; include watch
        run_watched {limits} /stop sh /job >/output 2>&1; code=$?
        pkill -fx 'sleep 60' # unlike curl, its stand-in has no timeout
        cat /output; echo "$memory_shortage"; exit $code""",
    )
    done = node.run(f"{launcher} /bin/sh /action")
    assert node.run("pgrep -fx 'sleep 77'; ls /run | grep upgrade-cp").text == ""
    return done


def lose_memory(node, **figures):
    """A command that changes /proc/meminfo in one write."""
    node.write("/less", meminfo(**figures))
    return "cat /less 1<>/meminfo"


@pytest.mark.parametrize("code", [0, 3])
def test_harmless_work_has_its_own_result(node, code):
    done = watched(node, f"echo finished; exit {code}")
    assert (done.code, done.text.split()) == (code, ["finished"])


@pytest.mark.parametrize(
    ("figures", "left"), [({"available": 999}, "999"), ({"active_file": 2901}, "199"), ({"huge_pages": 2500}, "100")]
)
def test_work_is_killed_when_memory_is_short_for_the_kernel_or_the_kubelet(node, figures, left):
    done = watched(node, f"{lose_memory(node, **figures)}; sleep 60")
    assert done.code == 1
    golden.check(done.text.splitlines()[-1], left)


def test_work_without_memory_limits_continues(node):
    assert watched(node, f"{lose_memory(node, available=1, active_file=3100)}; sleep 1", "0 0").code == 0


@pytest.mark.parametrize("fault", [HANGS, "echo 'echo \"[-]etcd failed\"' >/api"], ids=["hangs", "not-ready"])
def test_work_is_killed_when_the_api_server_stops_responding(node, fault):
    done = watched(node, f"{fault}; sleep 60")
    assert (done.code, done.text[:7]) == (79, "Ended: ")


def test_work_that_takes_all_cpu_time_is_not_mistaken_for_a_silent_api_server(node):
    """Like the real curl, this one needs CPU time. The low priority spares the other tests."""
    node.write("/api", "awk 'BEGIN { for (n = 0; n < 5000000; n++); }'; nice >>/niceness; printf ok")
    cpu = min(os.sched_getaffinity(0))
    busy = "for _ in $(seq 100); do sh -c 'until [ -e /go ]; do sleep 1; done; while :; do :; done' & done"
    done = watched(node, f"{busy}; touch /go; sleep 9", launcher=f"nice -n 19 taskset --cpu-list {cpu}")
    assert (done.code, "Ended: " in done.text) == (0, False)
    # On a busy machine the limit may be longer than the work, which then survives at any priority.
    assert node.must("tail -n 1 /niceness").strip() == "-20"


def test_the_limit_is_longer_for_an_api_server_that_was_slow_before(node):
    node.write("/api", "sleep 1.5; printf ok")
    done = watched(node, f"{HANGS}; sleep 6")
    assert (done.code, "Ended: " in done.text) == (0, False)


def test_an_api_server_that_was_down_before_is_not_watched_and_the_node_says_so(node):
    node.write("/api", "echo >>/requests; echo refused")
    done = watched(node, "rm /requests; sleep 6; [ ! -e /requests ]")
    assert done.code == 0
    golden.check_lines(done.text, "Attention: ", "/readyz")


def test_a_pause_below_the_limit_is_a_warning(node):
    done = node.run(
        f"""UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include watch
        lasting_slowness=1 usual=10 silence_limit=540 memory_shortage=
        mkdir $_watch_dir; echo finished 420 0 >$_watch_dir/verdict; _report_verdict 0"""
    )
    assert done.code == 0
    golden.check(done.text, "Attention: ", "3.2 s", "0.1 s")


def test_work_is_killed_on_request(node):
    done = watched(node, "touch /stop; sleep 60")
    assert (done.code, done.text[:7]) == (80, "Ended: ")


def test_a_repair_is_never_killed(node):
    work = f"touch /stop; {lose_memory(node, available=1)}; sleep 1.5"
    assert watched(node, work, keep=f"{KEEP}{b'repair'.hex()}").code == 0


def test_the_watchdog_maps_no_file_from_the_disk(node):
    """With uutils, sleep is an absolute symbolic link, which would lead out of the watchdog's root."""
    find = "pgrep -of '^/bin/sh -c [.] \"[$]0\" && watchdog'"
    work = f"""for _ in $(seq 300); do pid=$({find}) && break; sleep 0.1; done
        stat -f -c %T /proc/$pid/map_files/* /proc/$pid/root$(readlink -f /bin/sleep)"""
    assert set(watched(node, work).text.split()) == {"tmpfs"}


def test_work_is_also_watched_where_the_watchdog_cannot_run_from_memory(node):
    node.program("mount", "#!/bin/sh\nexit 32\n")
    assert watched(node, "touch /stop; sleep 60").code == 80


@pytest.mark.parametrize(("backup", "available", "fits"), [("", 5412, True), ("", 5411, False), ("b", 5412, False)])
def test_a_trial_leaves_memory_for_the_live_database_and_the_kubelet(node, backup, available, fits):
    """It needs 3,512 MiB. The database has 1,000, the threshold is 500, and the margin 400."""
    node.must(lose_memory(node, available=available))
    done = node.run(
        f"""UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include trial-capacity
        backup={backup} in_use_mib=1000 kubelet_flags='eviction-hard\tmemory.available<500Mi'
        not_tried() {{ exit 9; }}; etcd_processes() {{ echo /proc/1; }}
        _reserve_memory; _require_memory $(_trial_mib) $reserved_mib"""
    )
    assert done.code == (0 if fits else 9), done.text


def has_capacity(node, size_mib, in_use_mib, backup=""):
    status = json.dumps({"dbSize": size_mib << 20, "dbSizeInUse": in_use_mib << 20}, separators=(",", ":"))
    node.write("/etc/kubernetes/manifests/etcd.yaml", "")
    done = node.run(
        f"""UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include trial-capacity
        not_tried() {{ exit 9; }}; etcd_processes() {{ echo /proc/1; }}; has_free_space() {{ :; }}
        await_member() {{ status='{status}'; }}; backup={backup}; require_capacity"""
    )
    assert done.code in {0, 9}, done.text
    return done.code == 0


@pytest.mark.parametrize("backup", ["", "backup"], ids=["upgrade", "rollback"])
def test_the_free_pages_of_a_fragmented_database_need_no_memory(node, backup):
    assert has_capacity(node, 1200, 100, backup)
    assert not has_capacity(node, 1200, 1100, backup)


V1, V2 = "/sys/fs/cgroup/memory/system.slice/memory", "/sys/fs/cgroup/system.slice/memory"
GIB = 1 << 30
CACHE = f"active_file {GIB // 4}\ninactive_file {GIB // 4}"


@pytest.mark.parametrize(
    ("files", "fits"),
    [
        ({f"{V2}.max": "max", f"{V2}.high": "max", f"{V2}.current": GIB}, True),
        ({f"{V2}.max": GIB, f"{V2}.high": "max", f"{V2}.current": GIB // 2}, False),
        ({f"{V2}.max": 8 * GIB, f"{V2}.high": GIB, f"{V2}.current": GIB // 2}, False),
        ({f"{V2}.max": GIB, f"{V2}.current": GIB // 2, f"{V2}.stat": CACHE}, True),
        ({f"{V1}.limit_in_bytes": 2**63 - 4096, f"{V1}.usage_in_bytes": GIB}, True),
        ({f"{V1}.limit_in_bytes": GIB, f"{V1}.usage_in_bytes": GIB // 2, f"{V1}.stat": CACHE}, False),
        ({f"{V1}.limit_in_bytes": GIB, f"{V1}.usage_in_bytes": GIB, f"{V1}.stat": f"total_active_file {GIB}"}, True),
    ],
    ids=["no limit", "max", "high", "page cache", "v1: no limit", "v1: only totals count", "v1: page cache"],
)
def test_a_trial_must_fit_into_the_slice_of_its_action(node, files, fits):
    """It needs 815 MiB, and the node has 3,000."""
    for path, content in files.items():
        node.write(path, f"{content}\n")
    assert has_capacity(node, 100, 100) == fits
