"""The action restart-kubelet and the fact `kubelet`, with stand-ins for systemd and the kubelet's health endpoint."""

import re
import subprocess

import pytest

from kubectl_upgrade import node
from tests.support.node.etcd_member import MANIFEST, URL, running
from tests.support.node.machine import PORT_1_REFUSED, Machine
from tests.support.node.restart_kubelet import STUBS, SYSTEMCTL, healthz
from tests.support.output import lines_with


@pytest.fixture
def kubelet(bare: Machine) -> Machine:
    for name, text in STUBS.items():
        bare.program(name, text)
    bare.must("mkdir -p /unit /var/lib/kubelet && echo active >/unit/state && echo 4 >/unit/restarts")
    bare.file("/var/lib/kubelet/config.yaml").write_text("healthzBindAddress: 127.0.0.1\nhealthzPort: 1\n")
    return bare


def fact(machine: Machine) -> list[str]:
    machine.file("/fact").write_text(node.fact("kubelet"))
    return machine.must("sh /fact").splitlines()


def test_restarts_a_kubelet_that_becomes_healthy(kubelet: Machine) -> None:
    with healthz(kubelet, "ok"):
        done = kubelet.act("restart-kubelet", "v1.35.4", "apt")
        assert fact(kubelet) == ["active yes", "restarts 4", "healthz ok"]
    assert done.code == 0, done.text
    assert kubelet.must("cat /unit/calls") == "daemon-reload\nrestart kubelet\n"
    assert done.text.splitlines()[-1] == "kubelet v1.35.4 is active (healthz: ok)"


@pytest.mark.parametrize(
    ("preparation", "answer", "message"),
    [
        ("echo activating >/unit/state", "ok", "activating, 4 restarts, healthz: ok"),
        ("touch /unit/loops", "ok", " restarts, healthz: ok"),
        ("true", "syncloop is late", "active, 4 restarts, healthz: syncloop is late"),
    ],
    ids=["not active", "restarts again and again", "not healthy"],
)
def test_a_kubelet_that_does_not_stay_up_is_a_failure(
    kubelet: Machine, preparation: str, answer: str, message: str
) -> None:
    kubelet.must(f"{preparation}; echo 50 >/pace")
    with healthz(kubelet, answer):
        done = kubelet.act("restart-kubelet", "v1.35.4", "apt")
    assert done.code == 1
    assert "unknown flag: --nope" in done.text
    assert "Failed: kubelet v1.35.4 does not stay up: " in done.text
    assert message in done.text
    assert done.text.splitlines()[-1].startswith("What to do: ")


def test_a_kubelet_without_a_health_endpoint_is_judged_by_its_unit(kubelet: Machine) -> None:
    kubelet.file("/var/lib/kubelet/config.yaml").write_text("healthzPort: 0\n")
    assert kubelet.act("restart-kubelet", "v1.35.4", "apt").code == 0
    assert fact(kubelet) == ["active yes", "restarts 4", "healthz off"]
    kubelet.must("touch /unit/loops")
    assert "healthz: off" in kubelet.act("restart-kubelet", "v1.35.4", "apt").text


def test_a_kubelet_in_a_restart_loop_fails_early(kubelet: Machine) -> None:
    kubelet.must("touch /unit/loops")
    with healthz(kubelet, "ok"):
        kubelet.act("restart-kubelet", "v1.35.4", "apt")
    assert int(kubelet.must("cat /unit/restarts")) < 20
    assert int(kubelet.must("cat /slept")) < 10


@pytest.mark.before_release
def test_without_healthz_the_unit_is_watched_for_longer(kubelet: Machine) -> None:
    """The kubelet dies 4 s after each start, and systemd starts it again 10 s later."""
    kubelet.file("/var/lib/kubelet/config.yaml").write_text("healthzPort: 0\n")
    slow = SYSTEMCTL.replace(
        "cat /unit/state ;;", "[ $(($(cat /slept) % 14)) -gt 4 ] && echo activating || echo active ;;"
    )
    kubelet.program(
        "systemctl", slow.replace("*NRestarts*) cat /unit/restarts;", "*NRestarts*) echo $(($(cat /slept) / 14));")
    )
    done = kubelet.act("restart-kubelet", "v1.35.4", "apt")
    assert "Failed: kubelet v1.35.4 does not stay up" in done.text


def test_an_initialized_kubelet_costs_no_waiting(kubelet: Machine) -> None:
    with healthz(kubelet, "ok"):
        assert kubelet.act("restart-kubelet", "v1.35.4", "apt").code == 0
    assert kubelet.must("cat /slept-tenths") == "12\n"


def test_a_kubelet_without_a_sign_of_its_container_manager_is_watched_for_longer(kubelet: Machine) -> None:
    kubelet.must("touch /uninitialized")
    with healthz(kubelet, "ok"):
        done = kubelet.act("restart-kubelet", "v1.35.4", "apt")
    assert done.code == 0, done.text
    assert lines_with(done.text, "healthy", "30 s", "container manager"), done.text


@pytest.mark.before_release
def test_a_kubelet_may_take_two_minutes(kubelet: Machine) -> None:
    slow = SYSTEMCTL.replace("cat /unit/state ;;", "[ $(cat /slept) -gt 120 ] && echo active || echo activating ;;")
    kubelet.program("systemctl", slow)
    kubelet.must("echo 4 >/pace")
    with healthz(kubelet, "ok"):
        assert kubelet.act("restart-kubelet", "v1.35.4", "apt").code == 0
    assert 120 < int(kubelet.must("cat /slept")) < 130


def test_another_installed_version_is_not_restarted(kubelet: Machine) -> None:
    done = kubelet.act("restart-kubelet", "v1.35.5", "apt")
    assert done.code == 1
    assert "Failed: the kubelet on disk is Kubernetes v1.35.4, not v1.35.5" in done.text
    assert not kubelet.file("/unit/calls").exists()


def test_a_refusal_by_systemd_is_reported(kubelet: Machine) -> None:
    kubelet.must("touch /unit/refuses")
    assert "Failed: systemctl daemon-reload" in kubelet.act("restart-kubelet", "v1.35.4", "apt").text


def test_a_kubelet_that_is_down_is_reported_with_its_log(kubelet: Machine) -> None:
    kubelet.must("echo failed >/unit/state")
    active, restarts, health, *log = fact(kubelet)
    assert (active, restarts) == ("active no", "restarts 4")
    assert re.search(PORT_1_REFUSED, health)
    assert log == ["log unknown flag: --nope"]


ETCDCTL = """\
#!/bin/sh
case "$*" in
    *"endpoint status -w json") echo '[{"Status":{"header":{"member_id":18446744073709551615},"leader":LEADER}}]' ;;
    *"member list -w simple")
        echo "ffffffffffffffff, started, cp1, https://10.99.0.11:2380, https://10.99.0.11:2379, false"
        echo "a, started, cp2, https://10.99.0.12:2380, https://10.99.0.12:2379, true"
        echo "b, unstarted, , https://10.99.0.13:2380, , false"
        echo "c, started, cp4, https://10.99.0.14:2380, https://10.99.0.14:2379, false"
        echo "e, started, cp6, https://10.99.0.16:2380, https://10.99.0.16:2379, false"
        echo "d, started, cp5, https://10.99.0.15:2380, https://10.99.0.15:2379, false" ;;
    *"--endpoints https://10.99.0.11:2379 "*"move-leader c")
        cat /unit/calls >/restarted-before 2>&1
        [ ! -e /no-move ] || { echo 'Error: etcdserver: bad leader transferee'; exit 1; } ;;
    *) exit 9 ;;
esac
"""
# start times of the other members, in Prometheus' notation
CURL = """\
#!/bin/sh
case "$*" in
    *"https://10.99.0.14:2379/metrics") [ -e /all-are-dead ] || echo "process_start_time_seconds 1.79761280931e+09" ;;
    *"https://10.99.0.15:2379/metrics") [ -e /all-are-dead ] || echo "process_start_time_seconds 1.797612809e+09" ;;
    *10.99*/health) ;;
    *10.99*) exit 9 ;;
    *) exec /usr/bin/curl "$@" ;;
esac
"""
ID = "18446744073709551615"
MOVED = "moved etcd's leadership to member c, because this node's member is about to stop"
STAYS = "etcd's leader stays on this node: Error: etcdserver: bad leader transferee"
ALONE = "etcd's leader stays on this node: no other member reports its start time"


@pytest.mark.parametrize(
    ("leader", "preparation", "message"),
    [(ID, "true", MOVED), (ID, "touch /no-move", STAYS), (ID, "touch /all-are-dead", ALONE), ("12", "true", "")],
    ids=["leader", "transfer fails", "no other member", "follower"],
)
def test_an_etcd_leader_steps_down_before_it_is_restarted(
    kubelet: Machine, leader: str, preparation: str, message: str
) -> None:
    kubelet.write("/etc/kubernetes/manifests/etcd.yaml", MANIFEST)
    kubelet.program("etcdctl", ETCDCTL.replace("LEADER", leader))
    kubelet.program("curl", CURL)
    kubelet.write("/opt/etcd", "#!/bin/sh\necho up\n/usr/bin/sleep 30\n")
    kubelet.must(preparation)
    with running(kubelet, URL), healthz(kubelet, "ok"):
        done = kubelet.act("restart-kubelet", "v1.35.4", "apt")
    assert done.code == 0, done.text
    assert [line for line in done.text.splitlines() if "leader" in line] == [message] * bool(message)
    if message in {MOVED, STAYS}:
        assert kubelet.must("cat /restarted-before") == "daemon-reload\n"


KUBELET = """
#include <stdio.h>
#include <unistd.h>
int main(int count, char **words) { return count > 1 ? printf("Kubernetes %s\\n", VERSION) < 0 : pause(); }
"""


@pytest.mark.parametrize(("before", "moves"), [("v1.35.3", False), ("v1.34.9", True)])
def test_an_etcd_that_keeps_running_stays_the_leader(kubelet: Machine, before: str, moves: bool) -> None:  # noqa: FBT001
    """The running kubelet's file was replaced, so only the process knows its version."""
    kubelet.write("/etc/kubernetes/manifests/etcd.yaml", MANIFEST)
    kubelet.program("etcdctl", ETCDCTL.replace("LEADER", ID))
    kubelet.program("curl", CURL)
    kubelet.write("/opt/etcd", "#!/bin/sh\necho up\n/usr/bin/sleep 30\n")
    compiler = ["gcc", "-static", f'-DVERSION="{before}"', "-x", "c", "-o", str(kubelet.file("/opt/kubelet")), "-"]
    subprocess.run(compiler, input=KUBELET, text=True, check=True, timeout=60)
    old = kubelet.start("exec /opt/kubelet")
    kubelet.must('until [ "$(readlink /proc/$(cat /session)/exe)" = /opt/kubelet ]; do /usr/bin/sleep 0.05; done')
    kubelet.must("rm /opt/kubelet")
    with running(kubelet, URL), healthz(kubelet, "ok"):
        done = kubelet.act("restart-kubelet", "v1.35.4", "apt")
    kubelet.power_off(old)
    assert done.code == 0, done.text
    assert (MOVED in done.text) is moves


UID = "0123456789abcdef" * 2
KMS_PLUGIN = f"""\
log=/var/lib/kubelet/pods/{UID}/containers/plugin/1a2b3c4d
mkdir -p "${{log%/*}}" /var/log/pods/kube-system_kms-cp1_{UID} && touch "$log" /termination-log
trap 'echo plugin exits >>/unit/calls; exit' TERM
mount --bind "$log" /termination-log && touch /up && while :; do /usr/bin/sleep 0.05; done
"""
RESUME = "resume-upgrade-cp-kubelet.service"


@pytest.mark.parametrize(
    ("before", "calls"),
    [
        ("v1.35.3", ["restart kubelet"]),
        ("v1.34.9", [f"restart {RESUME}", "stop kubelet", "plugin exits", "start kubelet", f"stop {RESUME}"]),
    ],
)
def test_another_static_pod_is_stopped_between_the_kubelets_of_two_minors(kubelet, before, calls):
    kubelet.write("/container", KMS_PLUGIN)
    kubelet.program("sleep", '#!/bin/sh\nexec /usr/bin/sleep "$@"\n')
    compiler = ["gcc", "-static", f'-DVERSION="{before}"', "-x", "c", "-o", str(kubelet.file("/opt/kubelet")), "-"]
    subprocess.run(compiler, input=KUBELET, text=True, check=True, timeout=60)
    old = kubelet.start("unshare --mount sh /container & exec /opt/kubelet")
    kubelet.must("until [ -e /up ]; do sleep 0.05; done")
    with healthz(kubelet, "ok"):
        done = kubelet.act("restart-kubelet", "v1.35.4", "apt")
    assert (done.code, kubelet.must("cat /unit/calls").splitlines()) == (0, ["daemon-reload", *calls]), done.text
    kubelet.power_off(old)
