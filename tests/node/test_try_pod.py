"""The test pod's actions, with a stand-in for the kubelet, the API server and the pod's peers.

The pod is a real process in a network namespace of its own. tests/e2e/test_try_pod.py has the real kubelet.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest
import yaml

from tests.support.node.machine import CLOCK, KEEP, Machine, Result, action_line

pytestmark = pytest.mark.root

MANIFEST = "/etc/kubernetes/manifests/upgrade-cp-try-pod.yaml"
BOOT_CLEANUP = "/etc/tmpfiles.d/upgrade-cp-try-pod.conf"
PASSED = "Tried: a test pod got the IP address 10.244.0.7"
ALL_PASSED = f"{PASSED}, reached the Service kubernetes, resolved kubernetes.default.svc.corp.test\n"

# One pass of the kubelet, which runs whenever an action sleeps. Files in /is say what is wrong.
KUBELET = rf"""#!/bin/sh
if [ ! -e {MANIFEST} ]; then
    [ ! -e /pod ] || {{ umount "/proc/$(cat /pod)/cgroup"; kill "$(cat /pod)"; rm /pod; }}
    exit 0
fi
cp {MANIFEST} /seen.yaml
name=$(sed -n 's/^  name: //p' {MANIFEST})-w1
[ ! -e /is/refused ] ||
    echo 'E1226] "Failed creating a mirror pod" err="denied by a webhook" pod="kube-system/'$name'"' >>/journal
if [ -e /is/no-cni ]; then
    sed "s/NAME/$name/g" /cni-error >>/journal
elif [ ! -e /pod ]; then
    rm -f /up
    unshare --net sh -c 'ip address add 10.244.0.7/24 dev lo scope global && : >/up &&
        export UPGRADE_CP_TRY_POD=yes KUBERNETES_SERVICE_HOST="$(cat /service)" KUBERNETES_SERVICE_PORT=443 &&
        exec /bin/sleep 600
    ' >/dev/null 2>&1 7<&- &
    echo $! >/pod
    until [ -e /up ]; do /bin/sleep 0.01; done
    echo "0::/kubepods/besteffort/pod$(sed -n 's/^  uid: "\(.*\)"/\1/p' {MANIFEST})/pause" >/cgroup
    mount --bind /cgroup "/proc/$(cat /pod)/cgroup"
fi
"""
CNI_ERROR = (
    r'E1226] "Error syncing pod, skipping" err="failed to \"CreatePodSandbox\" for \"NAME_kube-system\" '
    r"with CreatePodSandboxError: \"Failed to create sandbox for pod \\\"NAME_kube-system\\\": rpc error: "
    rf"code = Unknown desc = failed to setup network for sandbox \\\"{'0' * 64}\\\": failed to find plugin "
    r'\\\"bridge\\\" in path [/opt/cni/bin]\"" pod="kube-system/NAME" podUID="0123"'
    "\n"
)
CURL = r"""#!/bin/sh
for url; do :; done
echo "$*" >>/requests
answer() { printf '%s\n%s' "$1" "${2:-200}"; }
case $url in
    */livez)
        ip -o address | grep -q 10.244.0.7 || exit 99
        [ "$(cat /slept 2>/dev/null || echo 0)" -ge "$(cat /is/no-service-until 2>/dev/null || echo 0)" ] && exit 0
        echo 'curl: (28) Connection timed out' >&2 && exit 28 ;;
    */selfsubjectreviews) answer '{"status":{"userInfo":{"username":"system:node:w1"}}}' 201 ;;
    */nodes/w1) answer '{"status":{"capacity":{"pods":"9"},"allocatable":{"cpu":"2","pods":"'"$(cat /max-pods)"'"}}}' ;;
    */api/v1/pods?*)
        pod='{"kind":"PartialObjectMetadata"}'
        answer '{"kind":"PartialObjectMetadataList","items":['$pod,$pod']}' ;;
    */endpoints/kube-dns)
        if [ -e /is/no-dns-pod ]; then kind=notReadyAddresses; else kind=addresses; fi
        answer '{"subsets":[{"'$kind'":[{}]}]}' ;;
    */kube-system/pods/*) if [ -e /is/refused ]; then answer '{}' 404; else answer '{}'; fi ;;
    *) exit 99 ;;
esac
"""
PROGRAMS = {
    **CLOCK,
    "sleep": CLOCK["sleep"].replace("exec /bin/sleep", "kubelet-pass\nexec /bin/sleep"),
    "kubelet-pass": KUBELET,
    "curl": CURL,
    "getent": "#!/bin/sh\ngrep -qz '10.96.0.10.*attempts:1' /etc/resolv.conf && ! test -e /is/no-dns\n",
    "journalctl": "#!/bin/sh\ncat /journal\n",
    "containerd": "#!/bin/sh\necho \"    sandbox = 'mirror.test:5000/pause:3.10'\"\n",
    "crio": '#!/bin/sh\nprintf \'\\tpause_image = "crio.test/pause:3.9"\\n\\tpause_image_auth_file = ""\\n\'\n',
    "crictl": "#!/bin/sh\nexit 1\n",
    "systemd-run": '#!/bin/sh\nshift 3\nsetsid "$@" >/dev/null 2>&1 &\n',
}
FILES = {
    "/var/lib/kubelet/config.yaml": "staticPodPath: /etc/kubernetes/manifests\n",
    "/etc/kubernetes/kubelet.conf": "    server: https://api.test:6443\n    client-certificate: /none\n",
    "/etc/resolv.conf": "search kube-system.svc.corp.test svc.corp.test\nnameserver 10.96.0.10\noptions ndots:5\n",
    "/cni-error": CNI_ERROR,
    "/service": "10.96.0.1",
    "/max-pods": "110",
    "/pace": "10",
}


@pytest.fixture
def worker(bare: Machine) -> Iterator[Machine]:
    for name, text in PROGRAMS.items():
        bare.program(name, text)
    bare.must("rm -f /etc/resolv.conf; mkdir /is")
    for path, text in FILES.items():
        bare.write(path, text)
    yield bare
    assert not bare.file(MANIFEST).exists()
    assert not bare.file(BOOT_CLEANUP).exists()


@pytest.fixture
def healthy(worker: Machine) -> Machine:
    """A worker on which everything passed in the baseline."""
    assert worker.act("take-pod-baseline") == Result(0, ALL_PASSED)
    return worker


def try_pod(worker: Machine) -> Result:
    return worker.act("try-pod", "60")


def test_a_healthy_node_passes_and_its_pod_is_removed(healthy: Machine) -> None:
    assert try_pod(healthy) == Result(0, ALL_PASSED)
    assert not healthy.file("/pod").exists()
    assert "--request DELETE" in healthy.file("/requests").read_text().splitlines()[-1]
    (container,) = yaml.safe_load(healthy.file("/seen.yaml").read_text())["spec"]["containers"]
    assert (container["image"], container["imagePullPolicy"]) == ("mirror.test:5000/pause:3.10", "Never")


def test_a_pod_that_does_not_start_fails_with_the_kubelets_reason(healthy: Machine) -> None:
    healthy.must("touch /is/no-cni")
    failed = try_pod(healthy)
    assert failed.code == 1
    assert failed.text.startswith(
        "Failed: a test pod does not start, which worked on this node before the run: failed to setup network for "
        'sandbox: failed to find plugin "bridge" in path [/opt/cni/bin]\n'
    )
    assert "--request DELETE" in healthy.file("/requests").read_text().splitlines()[-1]
    healthy.must(failed.text.rpartition("sudo ")[2])
    assert try_pod(healthy) == Result(0, "Not tried: starting a pod: this node has no baseline\n")


@pytest.mark.parametrize(
    ("fault", "said"),
    [
        ("echo 99999 >/is/no-service-until", "cannot reach the Service kubernetes"),
        ("touch /is/no-dns", "no address for kubernetes.default.svc.corp.test from nameserver 10.96.0.10"),
    ],
)
def test_lost_connectivity_fails(healthy: Machine, fault: str, said: str) -> None:
    healthy.must(fault)
    failed = try_pod(healthy)
    assert (failed.code, said in failed.text) == (1, True), failed.text


def test_kube_proxy_may_need_a_moment(healthy: Machine) -> None:
    healthy.must("echo $(($(cat /slept) + 40)) >/is/no-service-until")
    assert try_pod(healthy) == Result(0, ALL_PASSED)


def test_names_are_left_out_while_dns_has_no_ready_pod(healthy: Machine) -> None:
    healthy.must("touch /is/no-dns /is/no-dns-pod")
    left_out = "Not tried: resolving a name: the cluster's DNS has no Ready pod at the moment"
    assert try_pod(healthy) == Result(0, f"{left_out}\n{PASSED}, reached the Service kubernetes\n")


def test_a_policy_that_denies_all_traffic_leaves_only_the_address(worker: Machine) -> None:
    worker.must("touch /is/no-dns; echo 99999 >/is/no-service-until")
    assert worker.act("take-pod-baseline").code == 0
    passed = try_pod(worker)
    assert passed.code == 0
    service, dns, tried = passed.text.splitlines()
    assert service.endswith("a Service, which did not work in the baseline: curl: (28) Connection timed out")
    assert (dns.startswith("Not tried: resolving a name, which"), tried) == (True, PASSED)


def test_a_pod_that_did_not_start_in_the_baseline_is_not_started_again(worker: Machine) -> None:
    worker.must("touch /is/no-cni")
    baseline = worker.act("take-pod-baseline")
    assert (baseline.code, baseline.text.startswith("Not tried: starting a pod")) == (0, True)
    worker.must("rm /seen.yaml")
    assert try_pod(worker) == baseline
    assert not worker.file("/seen.yaml").exists()


def test_admission_that_starts_to_refuse_the_mirror_pod_is_no_failure(healthy: Machine) -> None:
    healthy.must("touch /is/no-cni /is/refused")
    said = "Not tried: starting a pod: the API server refuses its mirror pod: denied by a webhook\n"
    assert try_pod(healthy) == Result(0, said)


def test_admission_that_always_refused_it_does_not_hide_a_failure(worker: Machine) -> None:
    worker.must("touch /is/refused")
    assert worker.act("take-pod-baseline") == Result(0, ALL_PASSED)
    worker.must("touch /is/no-cni")
    assert try_pod(worker).code == 1


@pytest.mark.parametrize(
    ("change", "why"),
    [
        ("echo 4 >/max-pods", "the node is at or near its maximum number of pods"),
        (": >/var/lib/kubelet/config.yaml", "the kubelet has no staticPodPath"),
        ("sed -i 's,mirror.test,two words,' /usr/local/bin/containerd", "does not report its pause image"),
    ],
)
def test_no_pod_is_started_where_that_is_not_safe(worker: Machine, change: str, why: str) -> None:
    worker.must(change)
    baseline = worker.act("take-pod-baseline")
    assert (baseline.code, baseline.text.endswith(f"{why}\n")) == (0, True), baseline.text
    assert not worker.file("/seen.yaml").exists()


def test_cri_o_and_an_ipv6_service(worker: Machine) -> None:
    worker.must("echo 'containerRuntimeEndpoint: unix:///var/run/crio/crio.sock' >>/var/lib/kubelet/config.yaml")
    worker.must("echo fd00:10:96::1 >/service; echo 1k >/max-pods")
    assert worker.act("take-pod-baseline") == try_pod(worker) == Result(0, ALL_PASSED)
    assert "crio.test/pause:3.9" in worker.file("/seen.yaml").read_text()
    assert "https://[fd00:10:96::1]:443/livez" in worker.file("/requests").read_text()


def test_another_process_does_not_pass_for_the_pod(healthy: Machine) -> None:
    healthy.must("touch /is/no-cni; UPGRADE_CP_TRY_POD=yes /bin/sleep 60 >/dev/null 2>&1 &")
    assert "does not start" in try_pod(healthy).text


def test_the_manifest_is_removed_when_the_action_is_killed(healthy: Machine) -> None:
    healthy.must("touch /is/no-cni; echo 0 >/pace")
    started = healthy.start(action_line("try-pod", "60"))
    healthy.must(f"until [ -e {MANIFEST} ]; do /bin/sleep 0.05; done")
    assert f"r! {MANIFEST}\n" in healthy.file(BOOT_CLEANUP).read_text()
    healthy.power_off(started)
    healthy.must(f"while [ -e {BOOT_CLEANUP} ]; do /bin/sleep 0.05; done")


def test_only_seconds_are_accepted(worker: Machine) -> None:
    assert worker.act("try-pod", "1+1").code == 2
    assert not worker.file(f"{KEEP}/pod-baseline").exists()
