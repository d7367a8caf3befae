"""Every action that can stop the node's etcd member checks the quorum first. etcd and systemd are stand-ins."""

from collections.abc import Iterator

import pytest

from tests.support.node.etcd_member import MANIFEST, SIDECAR, URL, running
from tests.support.node.kubeconfigs import kubeconfig
from tests.support.node.machine import CLOCK, KEEP, KUBERNETES, Machine
from tests.support.node.replace_kubelet import SYSTEMCTL

ETCDCTL = """\
#!/bin/sh
case "$*" in
    *"member list"*)
        [ ! -e /no-list ] || { echo 'Error: context deadline exceeded'; exit 1; }
        for n in $(cat /members); do
            echo "$n, started, cp$n, https://10.99.0.$n:2380, https://10.99.0.$n:2379, false"
        done
        cat /more 2>/dev/null || true ;;
    *"endpoint status"*) echo '[{"member_id":11,"leader":12}]' ;;
esac
"""
CURL = """\
#!/bin/sh
case "$*" in
    */v3/cluster/member/list*) [ ! -e /hangs ] && for n in $(cat /members); do printf '{"peerURLs":[]},'; done ;;
    *:2379/health) ! echo "$*" | grep -qsFf /down ;;
    *) exit 7 ;;
esac
"""
KUBEADM = '#!/bin/sh\ncase $1 in version) echo v1.36.3 ;; upgrade) echo "kubeadm $*" >>/calls ;; esac\n'
GUARD = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; . $lib/before-stop.sh; quorum_holds || echo $risk"
LOSES = "etcd would lose its quorum without this node: not healthy:"
UNKNOWN = "cannot tell whether etcd would keep its quorum without this node: etcdctl member list: Error: context"


@pytest.fixture
def node(bare: Machine) -> Machine:
    """One of three control planes."""
    for name, text in {"etcdctl": ETCDCTL, "curl": CURL, "systemctl": SYSTEMCTL, "kubeadm": KUBEADM, **CLOCK}.items():
        bare.program(name, text)
    bare.program("kubelet", KUBERNETES.format(version="1.36.3", removed="--nothing"))
    bare.write("/etc/kubernetes/manifests/etcd.yaml", MANIFEST)
    bare.write("/opt/etcd", "#!/bin/sh\necho up\n/usr/bin/sleep 60\n")
    bare.must("echo 11 12 13 >/members; echo 10 >/pace; touch /calls")
    return bare


@pytest.fixture
def member(node: Machine) -> Iterator[Machine]:
    with running(node, URL):
        yield node


@pytest.mark.parametrize(
    ("state", "risk"),
    [
        ("true", ""),
        ("echo 0.12: >/down", f"{LOSES} https://10.99.0.12:2379"),
        ("echo 11 12 13 14 15 >/members; echo 0.12: >/down", ""),
        ("echo 11 12 >/members; echo 'c, unstarted, , https://10.99.0.13:2380, , false' >/more", LOSES),
        ("echo 'e, started, e, https://10.99.0.14:2380, https://10.99.0.14:2379, true' >/more; echo 0.14: >/down", ""),
        ("touch /no-list", UNKNOWN),
        ("touch /no-list /hangs; echo 11 >/members", UNKNOWN),
        ("touch /no-list; echo 11 >/members", ""),
    ],
    ids=["healthy", "one down", "one of five down", "unstarted", "learner", "no list", "no answer", "only member"],
)
def test_unknown_is_unhealthy(member: Machine, state: str, risk: str) -> None:
    said = member.must(f"{state}; {GUARD}")
    assert said.startswith(risk)
    assert bool(said) == bool(risk)


def test_a_member_that_does_not_run_may_be_restarted(node: Machine) -> None:
    assert node.must(f"touch /no-list; {GUARD}") == ""


@pytest.mark.parametrize("state", ["echo 0.12: >/down", "touch /no-list"])
@pytest.mark.parametrize(
    "action",
    [
        "reboot-node always",
        "replace-etcd 3.6.11-0",
        "kubeadm-apply v1.36.3 none none",
        "kubeadm-node none none",
        "restart-kubelet v1.36.3 apt",
        "kubelet-via-endpoint 10.99.0.1 6443",
    ],
)
def test_nothing_is_stopped_without_quorum(member: Machine, action: str, state: str) -> None:
    member.must(state)
    member.write("/etc/kubernetes/kubelet.conf", kubeconfig("https://10.99.0.11:6443"))
    member.must("touch /etc/kubernetes/admin.conf")
    done = member.act(*action.split())
    assert done.code == 1
    assert "Failed: did not " in done.text
    assert member.must("grep -v daemon-reload /calls; find /etc -name '*upgrade-cp*'") == ""


def test_the_guard_stops_the_action_even_if_the_staged_files_cannot_be_removed(member: Machine) -> None:
    member.must("echo 0.12: >/down")
    fails = f'[ "$*" != "-rf {KEEP}/exchange" ] || [ ! -s {KEEP}/exchange/files ] || {{ touch /refused; exit 1; }}'
    member.program("rm", f'#!/bin/sh\n{fails}\nexec /bin/rm "$@"\n')
    done = member.act("replace-etcd", "3.6.11-0")
    assert member.file("/refused").exists()
    assert "kubelet" not in member.must("cat /calls")
    assert done.code == 1
    assert LOSES in done.text


def test_a_member_that_fails_while_the_api_server_shuts_down_keeps_etcd_running(member: Machine) -> None:
    fails = '"stop kubelet") echo 0.12: >/down ;;\n    *ActiveState*)'
    member.program("systemctl", SYSTEMCTL.replace("*ActiveState*)", fails))
    done = member.act("replace-etcd", "3.6.11-0")
    assert done.code == 1
    assert f"did not finish restarting this control plane: {LOSES}" in done.text
    assert "start kubelet" in member.must("cat /calls")
    member.must("pgrep -x etcd && grep -q 3.6.5-0 /etc/kubernetes/manifests/etcd.yaml")
    assert member.must("find /etc -name '*upgrade-cp*'") == ""


def test_only_the_container_etcd_gets_the_new_tag(node: Machine) -> None:
    """The manifest is a symbolic link, too: the live file must not change before the exchange."""
    before = MANIFEST.replace("  containers:\n", SIDECAR)
    node.write("/data/etcd.yaml", before)
    node.must("ln -sf /data/etcd.yaml /etc/kubernetes/manifests/etcd.yaml")
    node.write("/pace", "1000")  # no new etcd ever starts here, and the action would wait for it
    stops = '"stop kubelet") cp -n /data/etcd.yaml /at-stop ;;\n    "start kubelet") cp -n /data/etcd.yaml /at-start ;;'
    node.program("systemctl", SYSTEMCTL.replace("*ActiveState*)", f"{stops}\n    *ActiveState*)"))
    node.act("replace-etcd", "3.6.11-0")
    assert node.must("cat /at-stop") == before
    assert node.must("cat /at-start") == before.replace("etcd:3.6.5-0", "etcd:3.6.11-0")


@pytest.mark.parametrize(("tag", "code"), [("3.6.4-0", 0), ("3.5.32-0", 1)])
def test_a_newer_member_is_not_restarted(node: Machine, tag: str, code: int) -> None:
    assert node.act("replace-etcd", tag).code == code
    assert node.must("cat /etc/kubernetes/manifests/etcd.yaml") == MANIFEST
    assert "kubelet" not in node.must("cat /calls")
