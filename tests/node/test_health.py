"""The fact `health` with a real containerd, and stand-ins for systemd and its journal."""

import time
from dataclasses import replace

import pytest

from kubectl_upgrade.causes import first_cause, rejected_request
from kubectl_upgrade.model.unknown import Unknown
from tests.node.manifests import manifest
from tests.support.crio import real_output
from tests.support.node import containerd, kubelet_unit

SYSTEMCTL = kubelet_unit.SYSTEMCTL.replace(
    "*) exit 1", "*ActiveState*) cat /state ;; *StartTimestamp*) echo 'Thu 1970-01-01 00:16:40 UTC' ;; *) exit 1"
)
MANIFEST = "/etc/kubernetes/manifests/kube-scheduler.yaml"
LOG = f"/var/log/pods/kube-system_kube-scheduler-cp1_{'a' * 32}/kube-scheduler/3.log"


@pytest.fixture
def node(machine):
    containerd.start(machine)
    for path, text in kubelet_unit.FILES.items():
        machine.write(path, text)
    machine.write(kubelet_unit.FLAGS, "KUBELET_KUBEADM_ARGS=--healthz-port=0\n")
    machine.write("/state", "active\n")
    machine.program("journalctl", "#!/bin/sh\ncat /journal\n")
    return machine


@pytest.fixture
def bare(overlays, request):
    with overlays.boot(f"health-{id(request)}", offline=True) as machine:
        yield machine


def cause(node):
    node.program("systemctl", SYSTEMCTL)
    return first_cause("cp1", node.fact("health"))


def test_a_disabled_cri(node):
    containerd.start(node, top='disabled_plugins = ["io.containerd.grpc.v1.cri"]')
    assert "disabled_plugins" in cause(node).fix


@pytest.mark.parametrize(("logged", "quoted"), [(1001, True), (999, False)])
def test_only_an_error_since_the_kubelets_last_start_is_quoted(node, logged, quoted):
    error = 'E0101 00:00:00.0 8 run.go:72] "command failed" err="running with swap on is not supported"'
    node.write("/journal", f"{logged}.000000 cp1 kubelet[8]: {error}\n")
    node.write("/state", "activating\n")
    found = cause(node)
    assert (found.state, "swapoff" in found.fix) == ("crashed", quoted)


def test_a_badly_indented_manifest(node):
    node.write(MANIFEST, manifest("kube-scheduler") + "    volumeMounts:\n     - mountPath: /a\n      name: a\n")
    assert cause(node).state == "unparsable"


def test_an_error_is_found_before_a_long_stack_trace_and_has_its_age(node):
    lines = ["panic: never heard of", *["", "goroutine 1 [running]:", "main.run(0x1)", "\t/main.go:1 +0x1"] * 200]
    now = int(node.must("date +%s"))
    logged = time.strftime("%Y-%m-%dT%H:%M:%S.123456789+02:00", time.gmtime(now - 3 * 86400 + 7200))
    node.write(LOG, "".join(f"{logged} stderr F {line}\n" for line in lines))
    node.write(MANIFEST, manifest("kube-scheduler"))
    message = cause(node).message
    assert "3 d ago and before its manifest" in message
    assert message.endswith("never heard of")


WEBHOOK = (
    'failed calling webhook "guard.example.org": failed to call webhook: no endpoints available for service "guard"'
)
ESCAPED = WEBHOOK.replace('"', r"\"")
TOKEN = f"E0101 00:00:00.0 8 projected.go:196] failed to fetch token: Internal error occurred: {WEBHOOK}"
STATUS = (
    'I0101 00:00:00.0 8 status_manager.go:919] "Failed to update status for pod" '
    f'err="failed to patch status {"x" * 3000}: Internal error occurred: {ESCAPED}" pod="kube-system/kube-proxy-x7k2p"'
)
IMMUTABLE = 'Pod "kms-cp1" is invalid: status.qosClass: Invalid value: "BestEffort": field is immutable'
QOS_CLASS = STATUS.replace(f"Internal error occurred: {ESCAPED}", IMMUTABLE.replace('"', r"\""))
ROUTINE = (
    'E0101 00:00:00.0 8 reflector.go:200] pods "web" is forbidden: User "system:node:cp1" cannot get resource "pods"'
)


def test_a_recent_rejection_of_the_kubelet_is_quoted_but_breaks_no_link(node):
    node.program("systemctl", SYSTEMCTL)
    for line, age, quoted in ((TOKEN, 0, WEBHOOK), (STATUS, 5, WEBHOOK), (QOS_CLASS, 5, IMMUTABLE), (TOKEN, 200, "")):
        logged = int(node.must("date +%s")) - age
        node.write("/journal", "".join(f"{logged}.000000 cp1 kubelet[8]: {one}\n" for one in (line, ROUTINE)))
        health = node.fact("health")
        assert rejected_request("cp1", health).partition(" ago: ")[2] == quoted
        assert {one.link for one in health.failures} <= {"endpoint", "node"}  # this node has no API server


def test_a_sandbox_that_crio_cannot_create(node):
    logged = int(node.must("date +%s")) + 60  # still recent on a slow machine
    lines = real_output("kubelet-journal").splitlines()
    node.write("/journal", "".join(f"{logged}.000000 cp1 kubelet[8]: {line}\n" for line in lines))
    node.program("systemctl", SYSTEMCTL)
    health = node.fact("health")
    found = first_cause("cp1", replace(health, failures=health.failures[-1:]))
    assert (found.state, "/var/lib/calico/nodename" in found.message) == ("no-sandbox", True)


def test_the_errors_of_one_run_of_a_container(bare):
    directory = "/var/log/pods/kube-system_coredns-x7k2p_12-ab/coredns"
    for run, lines in {4: ["[FATAL] plugin/loop: Loop detected", "[INFO] bye"], 5: ["[ERROR] later"]}.items():
        bare.write(f"{directory}/{run}.log", "".join(f"2026-01-01T00:00:00.1Z stdout F {line}\n" for line in lines))
    assert [line.text for line in bare.fact("container-log", "12-ab", "coredns", "4")] == [
        "[FATAL] plugin/loop: Loop detected"
    ]
    for container in ("other", "coredns/../coredns"):
        assert isinstance(bare.fact("container-log", "12-ab", container, "4"), Unknown)


@pytest.mark.parametrize(
    ("host", "ca", "state", "advice"),
    [
        ("127.0.0.1", "/etc/ssl/etcd/ssl/ca.pem", "stopped", "systemctl enable --now etcd"),
        ("192.0.2.9", "/etc/ssl/etcd/ssl/ca.pem", "unreachable", "--etcd-servers"),
        pytest.param("127.0.0.1", "/etc/kubernetes/pki/etcd/ca.crt", "exited", "kube-apiserver", id="kubeadm's etcd"),
    ],
)
def test_a_stopped_etcd_service_is_the_cause_only_if_the_api_server_uses_it(bare, host, ca, state, advice):
    bare.program(
        "systemctl", '#!/bin/sh\ncase "$*" in *etcd*Load*) echo loaded ;; *etcd*Active*) echo inactive ;; esac\n'
    )
    flags = (f"--etcd-servers=https://{host}:2379", f"--etcd-cafile={ca}")
    bare.write("/etc/kubernetes/manifests/kube-apiserver.yaml", manifest("kube-apiserver", *flags))
    bare.write(ca, "")
    health = bare.fact("health")
    failures = tuple(one for one in health.failures if one.link not in {"runtime", "kubelet"})
    found = first_cause("cp1", replace(health, failures=failures))
    assert (found.state, advice in found.fix) == (state, True)
