"""The rules that hold connections, with the real nft and iptables in network namespaces."""

import shlex

import pytest

from tests.node.manifests import manifest
from tests.node.systems import unpacked_package
from tests.support.node.machine import KEEP
from tests.support.output import lines_with

LIBRARIES = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include one-restart"
OPEN = f"{LIBRARIES}; prepare_exchange /new; open_exchange"
HOLD = f"{OPEN}; hold=yes; hold_connections"
RULES = """
for t in mangle nat filter; do iptables -t $t -S; ip6tables -t $t -S; done
! command -v nft >/dev/null || nft list tables inet
"""
NODE, NODE_IPV6, PUBLIC, SERVICE = "192.0.2.1", "[2001:db8::1]", "198.51.100.1", "203.0.113.1"
# The node's only neighbor is a client, and a router that translates PUBLIC to the node's address.
NETWORK = f"""
set -e
mkdir /new
unshare --net sleep 600 >/dev/null 2>&1 &
echo $! >/client
while [ "$(readlink /proc/$!/ns/net)" = "$(readlink /proc/self/ns/net)" ]; do sleep 0.1; done
ip link add node type veth peer name client netns $!
ip address add {NODE}/24 dev node; ip address add 2001:db8::1/64 dev node nodad; ip link set node up
ip route add default via 192.0.2.2
nsenter -t $! -n sh -ec '
    ip address add 192.0.2.2/24 dev client; ip address add 2001:db8::2/64 dev client nodad; ip link set client up
    echo 1 >/proc/sys/net/ipv4/ip_forward
    iptables -t nat -A PREROUTING -d {PUBLIC} -p tcp -j DNAT --to-destination {NODE}:6443
    iptables -t nat -A POSTROUTING -s {NODE} -j SNAT --to-source {PUBLIC}'
iptables -A INPUT -p tcp --dport 6443 -j ACCEPT
iptables -t mangle -A INPUT -p udp -m comment --comment "my own" -j DROP
echo '{PUBLIC} api.example' >>/etc/hosts
"""
CLIENT = "nsenter -t $(cat /client) -n"
CURL = "curl --silent --noproxy '*'"
# curl's exit codes; nothing listens in these tests
REFUSED, WAITS = 7, 28
WITHOUT_NFT = 'rm "$(command -v nft)"'
WITHOUT_TIME_MATCH = "rm /usr/lib/*/xtables/libxt_time.so"
NFT_SUITES = {"0.9.8": "bullseye", "1.0.6": "bookworm", "1.1.3": "trixie"}
# What kube-proxy and Calico do in nftables mode: they list the sets of all tables, and send transactions for their own.
NEIGHBOR = """
set -e
ulimit -c 0
{nft} --json list sets ip
{nft} 'add table ip kube-proxy
    add set ip kube-proxy cluster-ips {{ typeof ip daddr; }}
    add chain ip kube-proxy services
    add rule ip kube-proxy services ip daddr @cluster-ips accept'
{nft} list ruleset
{nft} delete table ip kube-proxy
"""


@pytest.fixture
def node(overlays, request):
    with overlays.boot(f"hold-{id(request)}", offline=True) as machine:
        if machine.run("command -v iptables && command -v nft && command -v ip").code:
            pytest.skip("this system lacks iptables or nft")
        machine.must(NETWORK)
        machine.program("systemctl", f'#!/bin/sh\n[ "$1" != restart ] || sh {KEEP}/exchange/put-back.sh\n')
        advertise(machine, NODE)
        machine.write("/etc/kubernetes/manifests/etcd.yaml", manifest("etcd"))
        yield machine


@pytest.fixture(params=["nft", "iptables"])
def firewall(node, request):
    """The only command that can hold connections on the node. With nft, the node is like RHEL."""
    node.must(WITHOUT_TIME_MATCH if request.param == "nft" else WITHOUT_NFT)
    return request.param


def advertise(node, address):
    flags = ("--secure-port=6443", f"--advertise-address={address}")
    node.write("/etc/kubernetes/manifests/kube-apiserver.yaml", manifest("kube-apiserver", *flags))


def kubeconfig(server):
    return (
        f"clusters:\n- cluster:\n    server: https://{server}\n  name: c\n"
        "contexts:\n- context:\n    cluster: c\n  name: x\ncurrent-context: x\n"
    )


def add_service(node, endpoint):
    """What kube-proxy does for a pod in the host's network."""
    node.must(f"iptables -t nat -A OUTPUT -d {SERVICE} -p tcp --dport 443 -j DNAT --to-destination {endpoint}:6443")


def connect(node, server=f"{NODE}:6443", origin=CLIENT):
    return node.run(f"{origin} {CURL} --max-time 0.7 {server}").code


def hold_and_die(node):
    """Returns the command that holds the connections."""
    (line,) = lines_with(node.run(f"export SLOWNESS=10; {HOLD}; kill -KILL $! $$").text, "holding")
    return line.split()[-1]


def test_only_clients_of_the_api_wait_until_the_node_is_released(node, firewall):
    add_service(node, NODE)
    before = node.must(RULES)
    assert hold_and_die(node) == firewall
    assert connect(node) == connect(node, f"{NODE_IPV6}:6443") == connect(node, f"{SERVICE}:443", "") == WAITS
    assert connect(node, f"{NODE}:22") == connect(node, origin="") == REFUSED
    node.must(f"sh {KEEP}/exchange/put-back.sh settle")
    assert connect(node) == connect(node, f"{NODE_IPV6}:6443") == REFUSED
    assert node.must(RULES) == before


def nft_command(version):
    """Debian's nft of that version. Like the nft of a container image, it runs with its own libraries."""
    root = unpacked_package(NFT_SUITES[version], "nftables")
    libraries = [*root.glob("lib/*-linux-gnu"), *root.glob("usr/lib/*-linux-gnu")]
    (loader,) = (file for directory in libraries for file in directory.glob("ld-linux*"))
    return f"{loader} --library-path {':'.join(map(str, libraries))} {root}/usr/sbin/nft"


@pytest.fixture(scope="module")
def nft_commands():
    """They are in the lab's cache, which has to exist before a machine boots."""
    return {version: nft_command(version) for version in NFT_SUITES}


@pytest.mark.parametrize("version", NFT_SUITES)
def test_other_versions_of_nft_keep_working_during_the_hold(nft_commands, node, version):
    node.program("nft", f'#!/bin/sh\necho "$*" >>/nft.calls\nexec {nft_commands[version]} "$@"\n')
    assert f"v{version} " in node.must("nft --version")
    assert hold_and_die(node) == "nft"
    assert connect(node) == WAITS
    for nft in nft_commands.values():
        assert "upgrade-cp-hold" in node.must(NEIGHBOR.format(nft=nft))
    # Debian has no nft 0.9.3, which lacks this keyword. The rules that it gets are those that 0.9.8 runs here.
    assert ("typeof" in node.must("cat /nft.calls")) == (version != "0.9.8")
    node.must(f"sh {KEEP}/exchange/put-back.sh settle")
    assert connect(node) == REFUSED


def test_a_step_without_the_hold_adds_no_rule(node):
    before = node.must(RULES)
    node.must(f"{OPEN}; hold_connections")
    assert node.must(RULES) == before


def test_the_kubelet_does_not_wait_for_a_server_behind_nat(node, firewall):
    """Its old kubeconfig, its new one and its probes each use another port, which all lead to the API server."""
    node.write("/etc/kubernetes/kubelet.conf", kubeconfig("api.example"))
    node.write("/new/etc/kubernetes/kubelet.conf", kubeconfig(f"{PUBLIC}:8443"))
    advertise(node, PUBLIC)
    add_service(node, PUBLIC)
    before = node.must(RULES)
    assert hold_and_die(node) == firewall
    assert [connect(node, f"{PUBLIC}:{port}", "") for port in (443, 8443, 6443)] == [REFUSED] * 3
    assert connect(node, f"{PUBLIC}:9443", "") == connect(node, f"{SERVICE}:443", "") == WAITS
    node.must(f"sh {KEEP}/exchange/put-back.sh settle")
    assert node.must(RULES) == before


def test_the_rules_expire_by_themselves(node, firewall):
    output = node.must(f"""{LIBRARIES}; set_hold_rules {firewall} 6443 0 2 ''
        {CLIENT} {CURL} --max-time 20 --write-out '%{{time_total}} ' {NODE}:6443; echo $?""")
    seconds, code = output.split()
    assert (float(seconds) >= 1, int(code)) == (True, REFUSED)
    assert "upgrade-cp-hold" in node.must(RULES)


def test_the_rules_do_not_match_during_a_shutdown_delay(node, firewall):
    node.must(f"{LIBRARIES}; set_hold_rules {firewall} 6443 600 600 ''")
    assert connect(node) == REFUSED
    node.must(f"{LIBRARIES}; set_hold_rules {firewall} 6443 1 600 ''; sleep 1")
    assert connect(node) == WAITS


def test_setting_the_clock_back_does_not_prolong_the_rules_of_iptables(node):
    node.must(WITHOUT_NFT)
    node.program("date", '#!/bin/sh\n[ "$1" = +%s ] || exec /bin/date "$@"\necho $(($(/bin/date +%s) + 3600))\n')
    hold_and_die(node)
    assert "upgrade-cp-hold" in node.must(RULES)
    assert connect(node) == REFUSED


def test_the_hold_is_resumed_and_renewed_during_a_recovery(node, firewall):
    """The dead action's rules are gone, and no API server is up. The first wait fails, so the old files are started."""
    before = node.must(RULES)
    hold_and_die(node)
    listing = "nft --handle list ruleset inet | grep ^table" if firewall == "nft" else "iptables -t mangle -S"
    output = node.must(f"""{LIBRARIES}; hold=yes; remove_hold_rules
        await_components() {{
            first=$({listing})
            waits=$((${{waits:-0}} + 1))
            while [ "$waits" != 1 ] && [ "$({listing})" = "$first" ]; do sleep 0.3; done
            {CLIENT} {CURL} --max-time 0.7 {NODE}:6443; echo "curl $?"
            [ "$waits" != 1 ]
        }}
        recover_exchange""")
    assert lines_with(output, "curl") == [f"curl {WAITS}"] * 2
    assert node.must(RULES) == before


def test_iptables_takes_over_if_the_kernel_rejects_nft(node):
    node.program("nft", "#!/bin/sh\necho 'Error: Could not process rule: Operation not supported' >&2; exit 1\n")
    assert hold_and_die(node) == "iptables"
    assert connect(node) == WAITS
    node.must(WITHOUT_TIME_MATCH)
    assert lines_with(node.fact("connection-hold").obstacle, "Operation not supported", "xt_time")


def test_a_rule_that_is_rejected_is_only_a_warning(node):
    node.must(WITHOUT_NFT)
    locked = "echo 'Another app is currently holding the xtables lock.' >&2; exit 4"
    node.program("iptables", f'#!/bin/sh\n[ "$1" = -w ] || exec /usr/sbin/iptables "$@"\n{locked}\n')
    assert lines_with(node.must(HOLD), "Attention", "xtables lock")
    assert connect(node) == REFUSED


def test_the_fact_names_the_obstacle_and_adds_no_rule(node):
    before = node.must(RULES)
    assert node.fact("connection-hold").obstacle == ""
    assert node.must(RULES) == before
    node.must(f"{WITHOUT_TIME_MATCH}; mv /usr/sbin/nft /root")
    assert lines_with(node.fact("connection-hold").obstacle, "nft is not installed", "xt_time")
    node.must("mv /root/nft /usr/sbin")
    assert node.fact("connection-hold").obstacle == "", "the check advises installing nftables"
    node.must(f'{WITHOUT_NFT} "$(command -v iptables)"')
    assert "iptables is not installed" in node.fact("connection-hold").obstacle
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
