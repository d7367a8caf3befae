"""What one-restart.sh does, and in which order. tests/node/test_restart_rules.py runs it with a real exchange."""

import pytest

from tests.shell_rules.shell import KEEP, MANIFESTS

EXCHANGE = f"{KEEP}/exchange"
STUBS = """prepare_exchange open_exchange exchange_files all_exchanged undo_exchange keep_after_power_cut
    close_exchange remove_exchange before_etcd_stops quorum_holds move_virtual_ip resume_virtual_ip
    hold_connections resume_hold release_connections stop_all_except_etcd stop_component record_mounted_credentials
    record_manifest_hashes restart_stale_pods end_suspension finish_kubelet_pause"""
# A manifest contains only its image. `unready` says how many waits fail.
NODE = """
risk=cp2-is-down unready=0 symptom='kube-scheduler exits' stored='"storageVersion":"3.6.0"' clock=100
kubelet_state=active
manifest_image() { cat "${2:-$manifests/$1.yaml}"; }
local_components() { echo etcd kube-apiserver kube-scheduler; }
running_kubelet() { echo Kubernetes v1.36.3; }
kubelet_binary() { echo kubelet; }
find_pod_logs() { echo /logs; }
unidentified_component() { [ "$pod_logs" = /logs ] || echo wrong-logs; }
await_components() { record await_components "$1"; sleep; why=$symptom; unready=$((unready - 1)); [ $unready -lt 0 ]; }
find_member() { member=; }
begin_suspension() { record begin_suspension "$1"; }
take_over_suspension() { [ -e "/suspended-$1" ] && record take_over_suspension "$1"; }
kubelet_property() { echo "$kubelet_state"; }
has_sandbox_image() { why=no-image fix=import-it; [ ! -e /no-image ]; }
await_member() { status=$stored; }
etcdctl() { echo "$stored"; }
other_containers() { :; }
query_member() { [ "$1" = up/version ]; }
"""
ALL = "etcd kube-apiserver kube-scheduler"
START = ["systemctl reset-failed kubelet", "systemctl start kubelet"]
OPEN = ["begin_suspension replacement", "open_exchange"]
CLOSE = ["release_connections", "close_exchange", "end_suspension replacement"]
FINISH = ["record_manifest_hashes", "resume_virtual_ip", "restart_stale_pods"]
REMOVE = f"remove_exchange {EXCHANGE}"
UNDO = f"undo_exchange {EXCHANGE}"
REPLACE = "replace_staged_files"


def stop(components):
    return ["systemctl stop kubelet", f"hold_connections {components}", f"stop_all_except_etcd {components}"]


def stage(shell, component, image="image:new"):
    listed = f"replaced {MANIFESTS}/{component}.yaml\n"
    shell.write({f"{EXCHANGE}/files": listed, f"{MANIFESTS}/.upgrade-cp-new-{component}.yaml": image})


def after(done, call):
    return done.calls[done.calls.index(call) + 1 :]


@pytest.fixture(autouse=True)
def _node(shell):
    shell.include("one-restart")
    shell.stub(STUBS)
    shell.define(NODE)
    shell.programs(kubelet="echo Kubernetes v1.36.3")
    images = {f"{MANIFESTS}/etcd.yaml": "etcd:3.6.8-0", f"{MANIFESTS}/kube-apiserver.yaml": "api:v1.36.2"}
    shell.write(images | {f"{EXCHANGE}/files": "", f"{KEEP}/manifests": "hashes", "/new/file": ""})


def test_etcd_stops_last_and_after_a_second_check_of_the_quorum(shell):
    stage(shell, "etcd", "etcd:3.7.0-0")
    done = shell.run("replace_files /new")
    assert done.calls == [
        *("prepare_exchange /new", f"keep_after_power_cut {MANIFESTS}/etcd.yaml", "record_mounted_credentials"),
        *("before_etcd_stops", *OPEN, *stop("etcd kube-apiserver"), "quorum_holds", "stop_component etcd 8"),
        *("exchange_files", *START, "await_components 300", *CLOSE, *FINISH),
    ]
    assert (done.code, len(done.text.splitlines())) == (0, 1)
    assert shell.exists(f"{EXCHANGE}/started")
    assert not shell.exists("/new")
    assert not shell.exists(f"{KEEP}/manifests")


@pytest.mark.parametrize(
    ("component", "calls"),
    [
        ("kube-apiserver", ["move_virtual_ip", *OPEN, *stop("kube-apiserver")]),
        ("kube-scheduler", [*OPEN, "systemctl stop kubelet", "stop_all_except_etcd kube-scheduler"]),
    ],
)
def test_other_components_restart_without_etcd(shell, component, calls):
    stage(shell, component)
    done = shell.run(REPLACE)
    assert done.calls[1 : done.calls.index("exchange_files")] == calls


def test_nothing_stops_unless_the_configuration_is_confirmed(shell):
    stage(shell, "etcd", "etcd:3.6.9-0")
    done = shell.run(f'confirm_tried_configuration() {{ record confirm "$@"; exit 79; }}; {REPLACE}')
    assert (done.code, done.calls) == (79, ["confirm etcd kube-apiserver", REMOVE])


def test_the_files_of_a_restart_are_accepted_only_if_it_succeeds(shell):
    stage(shell, "kube-apiserver")
    shell.stub("accept_written_files")
    assert "accept_written_files" in after(shell.run(REPLACE), "close_exchange")
    assert "accept_written_files" not in shell.run(f"unready=1; {REPLACE}").calls


def test_components_that_do_not_become_ready_are_reverted(shell):
    stage(shell, "kube-apiserver")
    done = shell.run(f"unready=1 symptom='kube-apiserver exits'; {REPLACE}")
    assert done.failed
    assert after(done, "await_components 300") == [
        *("move_virtual_ip", *stop("kube-apiserver"), f"{UNDO} stays", *START),
        *("await_components 300", *CLOSE, "resume_virtual_ip"),
    ]
    for part in ("kube-apiserver exits", "v1.36.2", " 10 s"):
        assert part in done.text.partition("Failed: ")[2]


@pytest.mark.parametrize(
    ("code", "restarts"),
    [
        (REPLACE, False),
        (f"{REPLACE} v1.36.3", False),
        (f"running_kubelet() {{ false; }}; {REPLACE} v1.36.4", False),
        ("replace_files /new v1.36.4", True),
    ],
)
def test_without_new_files_only_an_outdated_kubelet_restarts(shell, code, restarts):
    done = shell.run(code)
    assert done.code == 0
    if restarts:
        assert "stop_all_except_etcd" in after(done, "systemctl stop kubelet")
    else:
        assert done.calls == [REMOVE, *FINISH]


@pytest.mark.parametrize(
    ("path", "state", "restarting"),
    [
        ("/pki/apiserver.crt", ":", ALL),
        ("/stand-ins/kubelet", "export next=v1.37.0", ALL),
        ("/stand-ins/kubelet", "export next=v1.36.4", ""),
        ("/config", "running_kubelet() { echo Kubernetes v1.35.1; }", ALL),
        ("/config", "running_kubelet() { false; }", ""),
        ("/target", "ln -s /target $manifests/kube-scheduler.yaml", "kube-scheduler"),
    ],
    ids=["certificate", "minor", "patch", "minor on disk", "stopped kubelet", "linked manifest"],
)
def test_which_components_restart(shell, path, state, restarting):
    staged = "/stand-ins/.upgrade-cp-new-kubelet"
    shell.write({f"{EXCHANGE}/files": f"replaced {path}\n", staged: "#!/bin/sh\necho Kubernetes $next"})
    assert shell.run(f"chmod +x {staged}; {state}; _components_to_restart").text.split() == restarting.split()


@pytest.mark.parametrize(
    ("tag", "state", "failing", "named"),
    [
        ("3.6.9-0", "unidentified_component() { echo $2; }", "", "kube-apiserver"),
        ("3.6.9-0", ":", "before_etcd_stops", "cp2-is-down"),
        ("3.7.0-0", ":", "keep_after_power_cut *", f"{EXCHANGE}/files"),
        ("3.6.9-0", ":", "begin_suspension *", "resume-upgrade-cp-replacement"),
        ("3.5.9-0", ":", "", "allow-etcd-downgrade"),
    ],
    ids=["foreign process", "no quorum", "full disk", "no unit", "unprepared downgrade"],
)
def test_a_refusal_stops_nothing(shell, tag, state, failing, named):
    stage(shell, "etcd", f"etcd:{tag}")
    done = shell.run(f"{state}; {REPLACE}", failing)
    assert done.failed
    assert named in done.text
    assert done.calls[-1] == REMOVE
    assert "open_exchange" not in done.calls


@pytest.mark.parametrize(
    ("old", "new", "stays"),
    [(":3.6.8", ":3.6.9", False), (":3.7.0", ":3.6.9", True), ("@sha:a", "@sha:a", False), ("@sha:a", "@sha:b", True)],
)
def test_an_etcd_that_may_have_another_minor_stays_after_a_power_cut(shell, old, new, stays):
    shell.write({f"{MANIFESTS}/etcd.yaml": f"etcd{old}"})
    stage(shell, "etcd", f"etcd{new}")
    done = shell.run("_protect_etcd_data")
    assert (done.code, "keep_after_power_cut" in done.called) == (0, stays)


def test_a_member_that_fails_during_the_shutdown_cancels_the_restart(shell):
    stage(shell, "etcd", "etcd:3.6.9-0")
    done = shell.run(REPLACE, "quorum_holds")
    assert done.failed
    assert after(done, "quorum_holds") == [*START, *CLOSE, "record_manifest_hashes"]


@pytest.mark.parametrize(
    ("symptom", "others", "reverts"),
    [
        ("etcd is not ready", "down1 down2", False),
        ("kube-apiserver exits", "down1 down2", False),
        ("etcd is not ready", "up down2", True),
        ("etcd does not stay up", "down1 down2", True),
    ],
)
def test_a_lost_quorum_is_no_reason_to_revert(shell, symptom, others, reverts):
    stage(shell, "etcd", "etcd:3.6.9-0")
    done = shell.run(f"quorum_holds() {{ other_member_urls='{others}'; }}; unready=1 symptom='{symptom}'; {REPLACE}")
    assert done.failed
    assert ("undo_exchange" in done.called) == ("close_exchange" in done.called) == reverts
    assert (others in done.text) != reverts


@pytest.mark.parametrize(
    ("state", "undo"),
    [
        ("stored='{}'", f"{UNDO} stays"),
        ("""stored='"storageVersion":"3.7.0"'""", UNDO),
        ("etcdctl() { false; }", UNDO),
        ("etcdctl() { false; }; find_member() { false; }", f"{UNDO} stays"),
    ],
    ids=["no storage version", "converted", "unknown", "not running"],
)
def test_the_old_etcd_never_starts_on_data_that_may_be_converted(shell, state, undo):
    stage(shell, "etcd", "etcd:3.7.0-0")
    assert undo in shell.run(f"unready=1; {state}; {REPLACE}").calls


def test_an_incomplete_exchange_is_reverted_without_waiting(shell):
    stage(shell, "kube-scheduler")
    done = shell.run(REPLACE, "exchange_files")
    assert done.failed
    assert done.called.index("undo_exchange") < done.called.index("await_components")


@pytest.mark.parametrize("function", [REPLACE, "recover_exchange"])
@pytest.mark.parametrize(("unready", "failing"), [(1, "undo_exchange *"), (2, "")])
def test_a_failed_revert_keeps_the_saved_files_and_starts_the_kubelet(shell, function, unready, failing):
    stage(shell, "kube-scheduler")
    done = shell.run(f"touch $exchange/open; unready={unready}; {function}", failing)
    assert done.failed
    assert "close_exchange" not in done.calls
    assert done.calls[done.called.index("undo_exchange") + 1 :][:2] == START


def test_the_kubelet_starts_although_the_disk_takes_no_new_file(shell):
    stage(shell, "kube-scheduler")
    done = shell.run(f"stop_all_except_etcd() {{ mount --bind -o ro $exchange $exchange; }}; {REPLACE}")
    assert after(done, "exchange_files")[:2] == START


@pytest.mark.parametrize("failing", ["systemctl start *", "record_manifest_hashes"])
def test_only_readiness_decides_and_other_failures_are_reported(shell, failing):
    stage(shell, "kube-scheduler")
    done = shell.run(REPLACE, failing)
    assert (done.code, len(done.text.splitlines())) == (0, 2)


def test_an_interrupted_attempt_is_kept_only_if_it_is_complete_and_ready(shell):
    stage(shell, "kube-scheduler")
    assert shell.run("recover_exchange").calls == [REMOVE]
    shell.write({f"{EXCHANGE}/open": ""})
    begin = ["resume_hold", "finish_kubelet_pause", "all_exchanged"]
    revert = [OPEN[0], "move_virtual_ip", *stop(ALL), "stop_component etcd 8", UNDO, *START, "await_components 300"]
    revert += CLOSE
    assert shell.run("recover_exchange").calls == [*begin, "await_components 30", *CLOSE]
    assert shell.run("unready=1; recover_exchange").calls == [*begin, "await_components 30", *revert]
    assert shell.run("none_exchanged() { false; }; recover_exchange", "all_exchanged").calls == [*begin, *revert]


def test_healthy_components_stay_if_the_attempt_had_replaced_no_file(shell):
    stage(shell, "kube-scheduler")
    shell.write({f"{EXCHANGE}/open": ""})
    assert after(shell.run("recover_exchange", "all_exchanged"), "await_components 30") == CLOSE


def test_components_that_are_still_starting_get_the_rest_of_their_timeout(shell):
    shell.write({f"{EXCHANGE}/open": ""})
    done = shell.run("date() { echo 1100; }; touch -d @1000 $exchange/started; recover_exchange")
    assert "await_components 200" in done.calls


def test_the_next_attempt_continues_a_kubelet_that_systemd_has_paused(shell):
    """The kubelet has restored the old files, so the exchange is no longer open."""
    shell.write({"/suspended-replacement": "", "/suspended-virtual-ip": ""})
    taken = ["take_over_suspension virtual-ip", "take_over_suspension replacement"]
    assert shell.run("recover_exchange").calls[:4] == [*taken, "resume_hold", "finish_kubelet_pause"]
    done = shell.run("unready=1; recover_exchange")
    assert done.failed
    assert "undo_exchange" not in done.called


@pytest.mark.parametrize(("state", "starts"), [("active", []), ("inactive", START), ("deactivating", START)])
def test_systemd_resumes_the_kubelet_and_keeps_the_new_files_once_they_are_ready(shell, state, starts):
    shell.write({f"{EXCHANGE}/open": ""})
    done = shell.run(f"kubelet_state={state} unready=2; finish_interrupted_restart")
    waits = ["all_exchanged", "await_components 30"] * 3
    assert (done.code, done.calls) == (0, [*starts, "finish_kubelet_pause", *waits, "close_exchange"])


def test_systemd_leaves_the_files_alone_that_the_kubelet_has_restored(shell):
    shell.write({f"{EXCHANGE}/open": ""})
    done = shell.run("await_components() { rm $exchange/open; }; finish_interrupted_restart")
    assert (done.code, done.calls) == (0, ["finish_kubelet_pause", "all_exchanged"])


@pytest.mark.parametrize(
    ("how", "unready", "code", "reverts"),
    [("keep", 0, 0, False), ("keep", 1, 1, False), ("revert", 0, 0, False), ("revert", 1, 0, True)],
)
def test_abort_restarts_only_on_request_and_only_what_is_not_ready(shell, how, unready, code, reverts):
    shell.write({f"{EXCHANGE}/open": ""})
    shell.define(f"unready={unready}")
    done = shell.act("end-replacement", how)
    assert (done.code, "systemctl stop kubelet" in done.calls) == (code, reverts)
    assert ("close_exchange" in done.calls) == (code == 0)
    assert done.called.count("await_components") == 1 + reverts


@pytest.mark.parametrize(("slowest", "timeout"), [(11, "60"), (100, "500")])
def test_the_slowest_trial_sets_the_time_until_a_revert(shell, slowest, timeout):
    shell.write({f"{KEEP}/tried-a": f"hash\nseconds {slowest}\n", f"{KEEP}/tried-b": "seconds 9\n"})
    assert shell.run("_ready_timeout").text == timeout


def test_a_worker_has_the_version_of_its_kubelet(shell):
    assert shell.run("node_version; manifest_image() { :; }; node_version").text.split() == ["v1.36.2", "v1.36.3"]


NOTE_CONTAINERS = 'other_containers() { echo "$*"; }; stop_containers() { record stop_containers "$(cat)"; }'


@pytest.mark.parametrize(("version", "recreated"), [("v1.37.0", "all"), ("v1.36.4", "etcd kube-apiserver")])
def test_other_containers_stop_after_the_components_also_for_a_revert(shell, version, recreated):
    stage(shell, "etcd", "etcd:3.6.9-0")
    staged = "/stand-ins/.upgrade-cp-new-kubelet"
    shell.write({staged: f"#!/bin/sh\necho Kubernetes {version}"})
    new_kubelet = f"chmod +x {staged}; echo replaced /stand-ins/kubelet >>$exchange/files"
    done = shell.run(f"{new_kubelet}; {NOTE_CONTAINERS}; unready=1; {REPLACE}")
    following = [done.calls[at + 1] for at, call in enumerate(done.calls) if call == "stop_component etcd 8"]
    assert [call.split() for call in following] == [["stop_containers", *recreated.split()]] * 2


@pytest.mark.parametrize(("version", "recreated"), [("v1.35.0", "all"), ("v1.36.1", "etcd")])
def test_a_recovery_compares_the_running_kubelet_with_the_saved_one(shell, version, recreated):
    saved = "/stand-ins/.upgrade-cp-old-kubelet"
    files = {saved: f"#!/bin/sh\necho Kubernetes {version}", f"{EXCHANGE}/files": "replaced /stand-ins/kubelet\n"}
    shell.write(files | {f"{EXCHANGE}/open": ""})
    done = shell.run(f"chmod +x {saved}; {NOTE_CONTAINERS}; unready=1; recover_exchange")
    assert after(done, "stop_component etcd 8")[0].split()[:2] == ["stop_containers", recreated]


def test_nothing_is_stopped_without_the_sandbox_image(shell):
    stage(shell, "etcd", "etcd:3.7.0-0")
    shell.write({"/no-image": ""})
    done = shell.run(REPLACE)
    assert (done.failed, done.calls) == (True, [REMOVE])
    assert "no-image" in done.text
    assert "import-it" in done.text


def test_a_revert_does_not_ask_for_the_sandbox_image(shell):
    stage(shell, "kube-apiserver")
    shell.stub("has_sandbox_image")
    done = shell.run(f"unready=1; {REPLACE}")
    assert "undo_exchange" in done.called
    assert "has_sandbox_image" not in after(done, "open_exchange")
