"""The test pod's actions, with a stand-in for the kubelet, the API server and the pod's peers.

The pod is a real process in a network namespace of its own. tests/e2e/test_try_pod.py has the real kubelet.
"""

import pytest

from kubectl_upgrade.model.host.try_pod import PodBaseline, PodTest
from tests.support import golden
from tests.support.node.kubeconfigs import kubeconfig
from tests.support.node.machine import CLOCK, KEEP, Machine, Result

pytestmark = pytest.mark.root

UID = "0b7d9cbb-dba3-4852-84de-ec2f0348c2d6"
POD = ("pod", UID)
BASELINE = ("take-pod-baseline", *POD, "upgrade-cp-test-pods", "3f1c0a9be472")
PASSED = "Tried: a test pod got the IP address 10.244.0.7"
ALL_PASSED = f"{PASSED}, reached the Service kubernetes, resolved kubernetes.default.svc.corp.test\n"

# One pass of the kubelet, which runs whenever an action sleeps. Files in /is say what is wrong.
KUBELET = r"""#!/bin/sh
if [ -e /is/no-cni ]; then
    cat /cni-error >>/journal
    [ ! -e /pod ] || { umount "/proc/$(cat /pod)/cgroup"; kill "$(cat /pod)"; rm /pod; }
elif [ ! -e /pod ]; then
    rm -f /up
    unshare --net sh -c 'ip address add 10.244.0.7/24 dev lo scope global && : >/up &&
        export UPGRADE_CP_TRY_POD=yes KUBERNETES_SERVICE_HOST="$(cat /service)" KUBERNETES_SERVICE_PORT=443 &&
        exec /bin/sleep 600
    ' >/dev/null 2>&1 &
    echo $! >/pod
    until [ -e /up ]; do /bin/sleep 0.01; done
    mount --bind /cgroup "/proc/$(cat /pod)/cgroup"
fi
"""
CNI_ERROR = (
    r'E1226] "Error syncing pod, skipping" err="failed to \"CreatePodSandbox\" for \"NAME_kube-system\" '
    r"with CreatePodSandboxError: \"Failed to create sandbox for pod \\\"NAME_kube-system\\\": rpc error: "
    rf"code = Unknown desc = failed to setup network for sandbox \\\"{'0' * 64}\\\": failed to find plugin "
    r'\\\"bridge\\\" in path [/opt/cni/bin]\"" pod="kube-system/NAME" '
    f'podUID="{UID}"\n'
)
CURL = r"""#!/bin/sh
for url; do :; done
echo "$*" >>/requests
answer() { printf '%s\n%s' "$1" "${2:-200}"; }
refuse() { echo "curl: ($1) $2" >&2 && exit "$1"; }
case $url in
    http://*:102*) [ ! -e /is/no-proxy ] || refuse 7 'Failed to connect' ;;
esac
case $url in
    *:10256/*)
        [ ! -e /is/proxy-unhealthy ] || refuse 22 'The requested URL returned error: 503'
        [ "${url##*/}" = livez ] || [ ! -e /is/node-deleted ] || refuse 22 'The requested URL returned error: 503' ;;
    *:10249/metrics)
        [ ! -e /is/no-metrics ] || refuse 7 'Failed to connect'
        [ "$url" = "http://$(cat /metrics-host):10249/metrics" ] || refuse 7 'Failed to connect'
        for series in queued_timestamp_seconds@IPv4 queued_timestamp_seconds@IPv6 timestamp_seconds@IPv4 \
            $([ -e /is/no-ipv6-rules ] || echo timestamp_seconds@IPv6); do
            echo "kubeproxy_sync_proxy_rules_last_${series%@*}{ip_family=\"${series#*@}\"} 1.79e+09"
        done ;;
    */livez)
        ip -o address | grep -q 10.244.0.7 || exit 99
        [ "$(cat /slept 2>/dev/null || echo 0)" -ge "$(cat /is/no-service-until 2>/dev/null || echo 0)" ] && exit 0
        echo 'curl: (28) Connection timed out' >&2 && exit 28 ;;
    */endpoints/kube-dns)
        if [ -e /is/no-dns-pod ]; then kind=notReadyAddresses; else kind=addresses; fi
        answer '{"subsets":[{"'$kind'":[{}]}]}' ;;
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
}
FILES = {
    "/var/lib/kubelet/config.yaml": "kind: KubeletConfiguration\n",
    "/etc/kubernetes/kubelet.conf": kubeconfig("https://api.test:6443", client_certificate="/none"),
    "/etc/resolv.conf": "search upgrade-cp-test-pods.svc.corp.test svc.corp.test\nnameserver 10.96.0.10\n",
    "/cni-error": CNI_ERROR,
    "/service": "10.96.0.1",
    "/metrics-host": "127.0.0.1",
    "/cgroup": f"0::/kubepods/burstable/pod{UID}/pause\n",
    "/pace": "10",
}


@pytest.fixture
def worker(bare: Machine) -> Machine:
    for name, text in PROGRAMS.items():
        bare.program(name, text)
    bare.must("rm -f /etc/resolv.conf; mkdir /is")
    for path, text in FILES.items():
        bare.write(path, text)
    return bare


@pytest.fixture
def healthy(worker: Machine) -> Machine:
    """A worker on which everything passed in the baseline."""
    assert worker.act(*BASELINE) == Result(0, ALL_PASSED)
    return worker


def read_fact(worker: Machine):
    return worker.fact("pod-test")


def read_baseline(worker: Machine):
    run = "0123456789abcdef" * 2
    worker.write("/var/lib/upgrade-cp/fence", f"{run} 1 {run[:16]}\n")
    worker.write(f"/var/lib/upgrade-cp/keep-{run}/pod-baseline", worker.file(f"{KEEP}/pod-baseline").read_text())
    return read_fact(worker).baseline


def try_pod(worker: Machine) -> Result:
    return worker.act("try-pod", "60", *POD)


def test_a_healthy_node_passes(healthy: Machine) -> None:
    assert try_pod(healthy) == Result(0, ALL_PASSED)


def test_the_fact_reports_the_image_and_the_baseline_of_the_run(healthy: Machine) -> None:
    assert read_fact(healthy) == PodTest(image="mirror.test:5000/pause:3.10", baseline=None)
    assert read_baseline(healthy) == PodBaseline(namespace="upgrade-cp-test-pods", taints=("3f1c0a9be472",))


def test_an_unschedulable_pod_fails(healthy: Machine) -> None:
    assert healthy.act("try-pod", "60", "unschedulable").code == 1


def test_a_pod_that_does_not_start_fails_with_the_kubelets_reason(healthy: Machine) -> None:
    healthy.must("touch /is/no-cni; kubelet-pass")
    failed = try_pod(healthy)
    assert failed.code == 1
    golden.check(failed.text.splitlines()[0], "Failed: ", 'plugin "bridge"')
    healthy.must(failed.text.rpartition("sudo ")[2])
    golden.check(try_pod(healthy), "code: 0", "Not tried: ")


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


def waited(worker: Machine) -> int:
    return int(worker.must("cat /slept 2>/dev/null || echo 0"))


@pytest.mark.parametrize(
    "fault",
    [
        "touch /is/proxy-unhealthy",
        "touch /is/no-proxy",
        # a kube-proxy that has just started does not report that it cannot write its rules until a Service changes
        "touch /is/no-ipv6-rules",
    ],
    ids=["unhealthy", "gone", "not-yet-unhealthy"],
)
def test_a_kube_proxy_that_was_healthy_must_be_so_again(healthy: Machine, fault: str) -> None:
    healthy.must(fault)
    failed = try_pod(healthy)
    assert failed.code == 1
    golden.check(failed.text.splitlines()[0], "kube-proxy")
    healthy.must(failed.text.rpartition("sudo ")[2])
    assert try_pod(healthy).code == 0


def test_the_metrics_of_kube_proxy_are_found_in_an_ipv6_cluster(worker: Machine) -> None:
    worker.write("/metrics-host", "[::1]")
    assert worker.act(*BASELINE) == Result(0, ALL_PASSED)
    assert try_pod(worker) == Result(0, ALL_PASSED)
    worker.must("touch /is/no-ipv6-rules")
    assert try_pod(worker).code == 1


def test_kube_proxy_is_compared_even_if_no_pod_can_start(worker: Machine) -> None:
    assert worker.act("take-pod-baseline", "skipped", "denied").code == 0
    worker.must("touch /is/proxy-unhealthy")
    assert worker.act("try-pod", "60", "skipped").code == 1


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("touch /is/proxy-unhealthy", "true"),
        ("touch /is/no-proxy", "true"),
        ("touch /is/no-ipv6-rules", "true"),
        ("true", "touch /is/node-deleted"),
        ("true", "touch /is/no-metrics"),
        ("true", f"sed -i /kube-proxy/d {KEEP}/pod-baseline; touch /is/no-proxy"),
    ],
    ids=["was-unhealthy", "absent-or-bound-elsewhere", "never-synced", "node-deleted", "no-metrics", "older-baseline"],
)
def test_kube_proxy_neither_stops_nor_delays_the_run_without_a_regression(worker, before, after) -> None:
    worker.must(before)
    assert worker.act(*BASELINE) == Result(0, ALL_PASSED)
    worker.must(after)
    began = waited(worker)
    assert (try_pod(worker), waited(worker)) == (Result(0, ALL_PASSED), began)


def test_names_are_left_out_while_dns_has_no_ready_pod(healthy: Machine) -> None:
    healthy.must("touch /is/no-dns /is/no-dns-pod")
    left_out = "Not tried: resolving a name: the cluster's DNS has no Ready pod at the moment"
    assert try_pod(healthy) == Result(0, f"{left_out}\n{PASSED}, reached the Service kubernetes\n")


def test_a_policy_that_denies_all_traffic_leaves_only_the_address(worker: Machine) -> None:
    worker.must("touch /is/no-dns; echo 99999 >/is/no-service-until")
    assert worker.act(*BASELINE).code == 0
    passed = try_pod(worker)
    assert passed.code == 0
    service, dns, tried = passed.text.splitlines()
    assert service.endswith("a Service, which did not work in the baseline: curl: (28) Connection timed out")
    assert (dns.startswith("Not tried: resolving a name, which"), tried) == (True, PASSED)
    assert read_baseline(worker).network_error.endswith("kubernetes: curl: (28) Connection timed out")


def test_a_pod_that_did_not_start_in_the_baseline_is_not_started_again(worker: Machine) -> None:
    worker.must("touch /is/no-cni")
    baseline = worker.act(*BASELINE)
    assert (baseline.code, baseline.text.startswith("Not tried: starting a pod")) == (0, True)
    assert try_pod(worker) == baseline


def test_the_reason_for_skipping_the_pod_is_reported(healthy: Machine) -> None:
    skipped = healthy.act("try-pod", "60", "skipped", "denied", "by", "policy.test")
    assert skipped == Result(0, "Not tried: starting a pod: denied by policy.test\n")
    baseline = healthy.act("take-pod-baseline", "skipped", "node", "is", "full")
    assert (baseline.code, baseline.text.endswith(": node is full\n")) == (0, True)
    assert healthy.act("try-pod", "60", "skipped") == baseline


def test_an_invalid_pause_image_is_not_reported(worker: Machine) -> None:
    worker.must("sed -i 's,mirror.test,two words,' /usr/local/bin/containerd")
    assert "pause image" in read_fact(worker).reason


def test_cri_o_with_the_systemd_cgroup_driver_and_an_ipv6_service(worker: Machine) -> None:
    worker.must("echo 'containerRuntimeEndpoint: unix:///var/run/crio/crio.sock' >>/var/lib/kubelet/config.yaml")
    worker.must("echo fd00:10:96::1 >/service")
    worker.write("/cgroup", f"0::/kubepods.slice/kubepods-burstable-pod{UID.replace('-', '_')}.slice/crio-1.scope\n")
    assert worker.act(*BASELINE) == try_pod(worker) == Result(0, ALL_PASSED)
    assert read_fact(worker).image == "crio.test/pause:3.9"
    assert "https://[fd00:10:96::1]:443/livez" in worker.file("/requests").read_text()


def test_another_process_does_not_pass_for_the_pod(healthy: Machine) -> None:
    healthy.must("touch /is/no-cni; kubelet-pass; UPGRADE_CP_TRY_POD=yes /bin/sleep 60 >/dev/null 2>&1 &")
    assert "does not start" in try_pod(healthy).text


@pytest.mark.parametrize(
    "words",
    [
        ("try-pod", "1+1", *POD),
        ("try-pod", "60"),
        ("try-pod", "60", "pod", "0"),
        ("take-pod-baseline", "pod", "0", "kube-system"),
        (*BASELINE, "dedicated"),
    ],
)
def test_invalid_arguments_are_refused(worker: Machine, words) -> None:
    assert worker.act(*words).code == 2
    assert not worker.file(f"{KEEP}/pod-baseline").exists()
