"""No etcd member is stopped unless the others keep their quorum. A member's name says how it responds."""

import pytest

STACKED = """
find_member() { etcd_url=https://up-own; }
etcdctl() { cat /members; record etcdctl; }
etcd_health() { [ "${2-}" != --fail ] || case $1 in *leaderless) false ;; *) query_member "$1" ;; esac; }
query_member() {
    case $1 in
        https://up-own/v3/cluster/member/list) cat /local-state 2>/dev/null ;;
        *down*) return 1 ;;
        *electing*) [ "$clock" -gt 0 ] ;;
    esac
}
"""
# Each service is named by its voting peers.
SERVICES = """
etcd_services() { echo "$services"; }
voting_peers() { [ "$1" = silent ] || echo "$1" | tr , '\n'; }
service_url() { echo "${1%%,*}"; }
peer_is_healthy() { case $2 in down) return 1 ;; electing) [ "$clock" -gt 0 ] ;; esac; }
"""
GUARD = 'quorum_holds || fail_for_quorum restart; echo "$other_member_urls"'


@pytest.fixture(autouse=True)
def _libraries(shell):
    shell.include("before-stop")
    shell.define(STACKED + SERVICES)


def list_members(shell, others):
    lines = []
    for name in ["up-own", *others.split()]:
        if name == "unstarted":
            lines.append("c0, unstarted, , https://peer, , false\n")
        else:
            learner = str("learner" in name).lower()
            lines.append(f"a0, started, {name}, https://peer, https://{name},https://down-too, {learner}\n")
    shell.write({"/members": "".join(lines)})


@pytest.mark.parametrize("others", ["", "up up", "up electing", "up up up down", "up up down-learner"])
def test_a_member_may_stop_if_the_others_are_a_majority_or_it_is_alone(shell, others):
    list_members(shell, others)
    done = shell.run(GUARD)
    assert done.code == 0
    assert done.text.split() == [f"https://{name}" for name in others.split() if "learner" not in name]


@pytest.mark.parametrize(
    "others", ["down", "up down", "up leaderless", "up unstarted", "up up down", "up up down down", "up learner down"]
)
def test_a_member_that_the_quorum_needs_keeps_running(shell, others):
    list_members(shell, others)
    done = shell.run(GUARD)
    assert done.failed
    assert others.split()[-1] in done.text
    assert "https://up" not in done.text


@pytest.mark.parametrize(("known", "code"), [(0, 1), (1, 0), (3, 1)])
def test_without_a_member_list_only_a_single_member_may_stop(shell, known, code):
    shell.write({"/members": "Error: deadline", "/local-state": '{"peerURLs":[]}' * known})
    done = shell.run(GUARD)
    assert done.code == code
    assert ("Error: deadline" in done.text) == bool(code)


def test_the_list_of_a_failed_etcdctl_is_not_trusted(shell):
    list_members(shell, "up up")
    assert shell.run(GUARD, failing="etcdctl").failed


@pytest.mark.parametrize(
    ("why", "pids", "code"),
    [
        ("no $etcd_manifest on this node", "7", 0),
        ("etcd is not running: no process", "7", 0),
        ("ambiguous", "", 0),
        ("ambiguous", "7", 1),
    ],
)
def test_an_etcd_that_cannot_be_identified_keeps_running(shell, why, pids, code):
    done = shell.run(f'find_member() {{ why="{why}"; false; }}; pids_named() {{ echo {pids}; }}; {GUARD}')
    assert (done.code, done.calls) == (code, [])
    assert ("ambiguous" in done.text) == bool(code)


def test_a_running_member_counts_for_the_quorum(shell):
    assert shell.run("missing_for_quorum version 1 leaderless down").text == ""
    assert shell.run("missing_for_quorum version 1 down1 down2").text == "down1 down2"


@pytest.mark.parametrize("services", ["", "up", "up,up,up", "up,up,electing", "up,up,up,up,down"])
def test_a_service_may_stop_if_its_cluster_keeps_the_quorum(shell, services):
    assert shell.run(f"services='{services}'; service_quorum_holds").code == 0


@pytest.mark.parametrize(
    ("services", "named"),
    [("silent", "silent"), ("up,up", " 2 "), ("up up,up,down up,up,up", "down"), ("up,up,up,down", "down")],
)
def test_every_service_on_the_node_must_be_dispensable(shell, services, named):
    done = shell.run(f"services='{services}'; service_quorum_holds || fail_for_quorum reboot")
    assert done.failed
    assert named in done.text


@pytest.mark.parametrize(
    ("services", "count", "code", "waits"),
    [("down", 0, 0, False), ("up up", 2, 0, False), ("up electing", 2, 0, True), ("down", 1, 1, True)],
)
def test_services_must_rejoin_after_a_reboot(shell, services, count, code, waits):
    done = shell.run(f"services='{services}'; await_etcd_services {count}")
    assert (done.code, bool(done.text)) == (code, waits)


@pytest.mark.parametrize(
    ("has_ip", "failing", "calls"),
    [
        (False, "", ["check-before", "move", "transfer_leadership"]),
        (True, "", ["check-before", "move", "check-after", "transfer_leadership"]),
        (True, "check-before", ["check-before"]),
        (True, "check-after", ["check-before", "move", "check-after"]),
    ],
)
def test_the_quorum_is_checked_again_after_the_virtual_ip_has_moved(shell, has_ip, failing, calls):
    shell.stub("transfer_leadership")
    shell.define(f"""when=before suspended=/suspended; quorum_holds() {{ record check-$when; }}
        move_virtual_ip() {{ record move; when=after; {"touch $suspended" if has_ip else ":"}; }}""")
    done = shell.run("before_etcd_stops", failing)
    assert (done.code, done.calls) == (bool(failing), calls)


@pytest.mark.parametrize(
    ("running", "on_disk", "code"), [("v1.36.1", "v1.36.4", 0), ("v1.35.4", "v1.36.4", 1), ("", "", 1)]
)
def test_only_a_kubelet_of_the_same_minor_is_known_to_leave_etcd_alone(shell, running, on_disk, code):
    shell.programs(kubelet=f"echo {on_disk}")
    assert shell.run(f"running_kubelet() {{ echo {running}; }}; kubelet_keeps_static_pods").code == code
