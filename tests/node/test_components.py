"""How a node finds the processes of its static pods, and notices that one crash-loops."""

import pytest

from tests.node.manifests import STATIC_POD_UID, in_container, manifest
from tests.support.node.machine import CLOCK, KEEP, KUBERNETES
from tests.support.node.slowness import slow_clock
from tests.support.output import lines_with

MANIFEST = "/etc/kubernetes/manifests/kube-scheduler.yaml"
LOGS = f"/var/log/pods/kube-system_kube-scheduler-cp1_{STATIC_POD_UID}/kube-scheduler"
LIBRARIES = (
    f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include one-restart; kubelet_is_stable() {{ true; }}"
)
OTHER_UID = "f" * 32


def start(command):
    """Start a scheduler in the background; `$!` is its process."""
    return f"{command} >/dev/null 2>&1 & until grep -q sched /proc/$!/comm; do :; done"


@pytest.fixture
def node(bare):
    """A control plane whose scheduler answers at 10.0.0.1 alone."""
    bare.write("/waits.c", "#include <unistd.h>\nint main(void) { return pause(); }\n")
    bare.must("cc -o /usr/local/bin/kube-scheduler /waits.c")
    bare.program("systemctl", "#!/bin/sh")
    bare.program("kubelet", KUBERNETES.format(version="1.36.3", removed="--nothing"))
    bare.program("curl", '#!/bin/sh\necho "$*" | grep -Fq https://10.0.0.1:10259/')
    for name, text in CLOCK.items():
        bare.program(name, text)
    bare.must(f"mkdir -p {LOGS} {KEEP}/exchange && touch -d yesterday {KEEP}/exchange/started")
    bare.write(MANIFEST, manifest("kube-scheduler", "--bind-address=$(POD_IP) # for Prometheus"))
    return bare


@pytest.mark.parametrize(("address", "ready"), [("10.0.0.1", True), ("10.0.0.2", False)])
def test_a_component_is_probed_where_its_process_listens(node, address, ready):
    scheduler = in_container("kube-scheduler", f"--bind-address={address}", "--not-in-the-manifest")
    done = node.run(f"{LIBRARIES}; {start(scheduler)}; await_components 1")
    assert (done.code, done.text) == (0 if ready else 1, "")


@pytest.mark.parametrize(
    "other",
    [
        "kube-scheduler",
        in_container("kube-scheduler", uid="01234567-89ab-cdef-0123-456789abcdef"),
        in_container("kube-scheduler", container="sidecar"),
        in_container("kube-scheduler", uid=OTHER_UID),
        f"unshare --net {in_container('kube-scheduler', uid='e' * 32)}",
    ],
    ids=["on the host", "an ordinary pod", "a sidecar", "a second static scheduler", "a nested cluster"],
)
def test_only_the_container_of_the_static_pod_is_found(node, other):
    node.must(f"mkdir /var/log/pods/kube-system_kube-scheduler-gpu-cp1_{OTHER_UID}")
    own = in_container("kube-scheduler")
    script = f"{start(other)}; pids_of kube-scheduler; {start(own)}; echo $!; pids_of kube-scheduler"
    started, found = node.must(f"{LIBRARIES}; {script}").split()
    assert found == started


def test_nothing_is_stopped_if_a_listening_component_is_not_found(node):
    node.program("ss", """#!/bin/sh\necho 'LISTEN *:10259 users:(("kube-scheduler",pid=7,fd=3))'""")
    node.program("systemctl", '#!/bin/sh\n[ "$1" = show ] || echo "$*" >>/calls')
    node.write(f"/next{MANIFEST}", manifest("kube-scheduler", "--v=2"))
    done = node.run(f"{LIBRARIES}; replace_files /next")
    assert done.code == 1
    assert lines_with(done.text, "kube-scheduler", "listening", "not in the container"), done.text
    assert node.must("find /etc/kubernetes /calls -name '*upgrade-cp*' -o -name calls 2>/dev/null; true") == ""


def test_a_changed_manifest_restarts_its_component_through_a_symbolic_link(node):
    node.write("/etc/kubernetes/manifests/kube-controller-manager.yaml", manifest("kube-controller-manager"))
    node.write(f"/next{MANIFEST}", manifest("kube-scheduler", "--v=2"))
    node.must("mv /etc/kubernetes /data && ln -s /data /etc/kubernetes")
    assert node.must(f"{LIBRARIES}; prepare_exchange /next; _components_to_restart") == "kube-scheduler\n"


@pytest.mark.parametrize(
    ("then", "verdict"),
    [
        (f"echo 'T stderr F Error: second' >{LOGS}/1.log", "does not stay up: Error: second"),
        (f"{start('kube-scheduler')}; echo 'T stderr F starts' >{LOGS}/1.log", "is not ready in time"),
        (f"touch {LOGS}/1.log", "is not ready in time"),
        ("true", "is not ready in time"),
    ],
    ids=["ended twice", "runs again", "is about to run again", "ended once"],
)
def test_the_second_exit_of_a_component_is_noticed_before_its_third_start(node, then, verdict):
    node.must(f"echo 'T stderr F Error: first' >{LOGS}/0.log && touch -d '1 minute ago' {LOGS}/0.log")
    meanwhile = f'sleep() {{ {then}; command sleep "$1"; }}'
    assert verdict in node.must(f'{LIBRARIES}; {meanwhile}; await_components 2; echo "$why"')


@pytest.mark.parametrize(
    ("slowness", "timeout", "restarts", "outcome"),
    [
        ("1", 60, "0", "reverted after 60"),
        ("4", 60, "0", "ready after 150"),
        ("2", 60, "0", "reverted after 120"),
        ("2", 130, "0", "reverted after 130"),
        ("4", 60, "clock / 10", "reverted after 20"),
    ],
    ids=["ordinary node", "slow node", "even slower than its node", "slow trial", "crash loop on a slow node"],
)
def test_a_component_gets_more_time_on_a_slow_node_unless_it_crashes(node, slowness, timeout, restarts, outcome):
    component = f"is_ready() {{ [ $clock -ge 150 ]; }}; _restart_count() {{ echo $(({restarts})); }}"
    wait = f"await_components {timeout} && echo ready after $clock || echo reverted after $clock"
    assert node.must(f"{LIBRARIES}; {slow_clock(slowness)}; {component}; {wait}") == f"{outcome}\n"


@pytest.mark.parametrize(
    ("failure", "answering", "reverts"),
    [
        ("kube-apiserver is not ready in time", "none", False),
        ("kube-apiserver does not stay up", "none", False),
        ("kube-apiserver does not stay up", "cp2", True),
        ("etcd does not stay up", "none", True),
    ],
)
def test_a_node_is_not_reverted_if_a_lost_quorum_explains_its_failure(node, failure, answering, reverts):
    members = f"other_member_urls='cp2 cp3'; query_member() {{ [ $1 = {answering}/version ]; }}"
    done = node.run(f"{LIBRARIES}; {members}; _fail_if_quorum_lost '{failure}'; echo revert")
    assert ("revert" in done.text, "cp2 cp3" in done.text) == (reverts, not reverts)
