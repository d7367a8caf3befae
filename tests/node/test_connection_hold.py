"""The rules that hold connections, with the real iptables in a network namespace."""

from __future__ import annotations

import shlex

import pytest

from tests.node.manifests import manifest
from tests.support.node.machine import KEEP
from tests.support.output import lines_with

LIBRARIES = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include one-restart"
HOLD = f"{LIBRARIES}; prepare_exchange /new; open_exchange; hold=yes; hold_connections"
RULES = "for t in mangle nat filter; do iptables -t $t -S; ip6tables -t $t -S; done"
NETWORK = """
mkdir /new
unshare --net sleep 600 >/dev/null 2>&1 &
echo $! >/client
while [ "$(readlink /proc/$!/ns/net)" = "$(readlink /proc/self/ns/net)" ]; do sleep 0.1; done
ip link add node type veth peer name client netns $! && ip address add 192.0.2.1/24 dev node && ip link set node up &&
nsenter -t $! -n sh -c 'ip address add 192.0.2.2/24 dev client && ip link set client up' &&
iptables -A INPUT -p tcp --dport 6443 -j ACCEPT &&
iptables -t mangle -A INPUT -p udp -m comment --comment "my own" -j DROP
"""
# curl's exit codes; nothing listens in these tests
REFUSED, WAITS = 7, 28


@pytest.fixture
def node(overlays, request):
    with overlays.boot(f"hold-{id(request)}", offline=True) as machine:
        if machine.run("command -v iptables && command -v ip").code:
            pytest.skip("this system has no iptables")
        machine.must(NETWORK)
        machine.program("systemctl", f'#!/bin/sh\n[ "$1" != restart ] || sh {KEEP}/exchange/put-back.sh\n')
        flags = ("--secure-port=6443", "--advertise-address=192.0.2.1")
        machine.write("/etc/kubernetes/manifests/kube-apiserver.yaml", manifest("kube-apiserver", *flags))
        machine.write("/etc/kubernetes/manifests/etcd.yaml", manifest("etcd"))
        yield machine


def connect(node, port=6443, origin="nsenter -t $(cat /client) -n"):
    return node.run(f"{origin} curl --silent --noproxy '*' --max-time 2 192.0.2.1:{port}").code


def hold_and_die(node):
    assert "holding" in node.run(f"export SLOWNESS=10; {HOLD}; kill -KILL $! $$").text


def test_only_remote_connections_to_the_api_wait_until_the_node_is_released(node):
    before = node.must(RULES)
    hold_and_die(node)
    assert (connect(node), connect(node, 22), connect(node, origin="")) == (WAITS, REFUSED, REFUSED)
    node.must(f"sh {KEEP}/exchange/put-back.sh settle")
    assert connect(node) == REFUSED
    assert node.must(RULES) == before


@pytest.mark.parametrize("offset", ["- 62", "+ 3600"], ids=["a minute later", "after the clock was set back"])
def test_the_rules_of_a_killed_action_stop_matching(node, offset):
    node.program("date", f'#!/bin/sh\n[ "$1" = +%s ] || exec /bin/date "$@"\necho $(($(/bin/date +%s) {offset}))\n')
    hold_and_die(node)
    assert "upgrade-cp-hold" in node.must(RULES)
    assert connect(node) == REFUSED


def test_the_rules_are_renewed_until_the_hold_ends(node):
    before = node.must(RULES)
    output = node.must(f"""{HOLD}
        expiry() {{ iptables -t mangle -S | grep -o 'datestop [^ ]*' | sort | head -n 1; }}
        first=$(expiry)
        while [ "$(expiry)" = "$first" ]; do sleep 0.3; done
        expiry; release_connections""")
    assert "datestop" in output
    assert node.must(RULES) == before


def test_a_rule_that_is_rejected_is_only_a_warning(node):
    node.program("iptables", "#!/bin/sh\necho 'Another app is currently holding the xtables lock.' >&2; exit 4\n")
    assert lines_with(node.must(HOLD), "Attention", "xtables lock")
    assert connect(node) == REFUSED


def test_the_fact_names_the_obstacle(node):
    assert node.fact("connection-hold").obstacle == ""
    node.must('rm "$(command -v iptables)"')
    assert "iptables" in node.fact("connection-hold").obstacle
    node.must("rm /etc/kubernetes/manifests/etcd.yaml")
    assert "external etcd" in node.fact("connection-hold").obstacle


def failing(*checks):
    """The response of /readyz (handleRootHealth in k8s.io/apiserver)."""
    return "".join(f"[-]{name} failed: reason withheld\n" for name in checks) + "[+]ping ok\nreadyz check failed\n\n500"


@pytest.mark.parametrize(
    ("readyz", "informers", "released"),
    [
        ("ok\n200", "", True),
        ("curl: (7) Failed to connect\n\n000", "", False),
        ('{"reason":"Forbidden"}\n403', "", False),
        (failing("poststarthook/rbac/bootstrap-roles"), "", True),
        (failing("informer-sync"), "*v1.Secret", True),
        (failing("informer-sync", "poststarthook/storage-readiness"), "*v1.Secret", True),
        (failing("informer-sync"), "*v1.RoleBinding *v1.Secret", False),
        (failing("informer-sync", "poststarthook/crd-informer-synced"), "*v1.Secret", False),
        (failing("poststarthook/of-a-later-release"), "", False),
    ],
    ids=range(9),
)
def test_clients_are_released_only_to_a_server_that_answers_correctly(bare, readyz, informers, released):
    unsynced = f"internal server error: {len(informers.split())} informers not started yet: [{informers}]\n\n500"
    answers = f"*/informer-sync) echo '{unsynced}' ;; *) echo {shlex.quote(readyz)} ;;"
    bare.program("curl", f"#!/bin/sh\ncase $* in {answers} esac\n")
    bare.program("kube-apiserver", f"#!/bin/sh\n{LIBRARIES}; _can_serve_clients\n")
    assert bare.run("kube-apiserver").code == (0 if released else 1)
