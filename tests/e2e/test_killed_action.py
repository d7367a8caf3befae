"""An action gets SIGKILL while it has paused the kubelet, and no client is left. The tests continue from each other."""

import time

import pytest

from tests.e2e.support.clusters import DOWNLOADED_HOP, new_cluster
from tests.e2e.support.disturbed_upgrade import assert_clean
from tests.e2e.support.figures import figure, show
from tests.e2e.support.hops import etcd_version, versions
from tests.e2e.support.operator import WAIVER, Operator
from tests.lab import small_site
from tests.lab.until import until
from tests.support.output import lines_with

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A node resumes the kubelet that a killed action has paused, and `abort` announces every restart.",
    "nodes": ["1+0"],
    "versions": "v1.33 to v1.34",
    "alone": True,
}

OLD, NEW = (str(version) for version in (DOWNLOADED_HOP["version"], *DOWNLOADED_HOP["also"]))
IS_PAUSED = "ps -C kubelet -o stat= | grep -q T"
PROCESSES = "for name in kubelet etcd kube-apiserver kube-controller kube-scheduler; do pgrep -x $name; done"
RESUME_UNITS = "ls /etc/systemd/system | grep resume-upgrade-cp || true"
# edits the staged manifest while the old components stop
BREAK_SCHEDULER = """
until [ -e /var/lib/upgrade-cp/keep-*/exchange/open ]; do sleep 0.05; done
cd /etc/kubernetes/manifests
sed -i 's/^    - kube-scheduler$/&\\n    - --no-such-flag/' .upgrade-cp-new-kube-scheduler.yaml
"""
# The node controller needs up to 50 s to notice a kubelet that does not report.
GRACE_SECONDS = 70


@pytest.fixture(scope="module")
def lab():
    with new_cluster("a killed action", 1, 0, **DOWNLOADED_HOP) as cluster:
        small_site.deploy(cluster, "cp1")
        yield cluster


@pytest.fixture
def operator(lab, tmp_path):
    small_site.wait(lab)
    return Operator(lab, tmp_path / "state")


def planned(operator, *flags):
    return operator.plan(operator.state.with_name("p.yaml"), *WAIVER, *flags)


def start_and_kill_client(operator, plan, action):
    """Kill the client as soon as it has started this action."""
    client = operator.start("apply", str(plan), "--yes")
    started = f"grep -s '^action {action} ' /var/lib/upgrade-cp/units/*/start || true"

    def missing():
        assert client.poll() is None, client.communicate()[1]
        return "" if operator.lab.run("cp1", started).out else "it has not started"

    until(action, 1800, missing, every=0.5)
    client.kill()
    client.communicate()


def kill_in_pause(lab, before=""):
    """Kill the action's unit while the kubelet is paused, and check that the kubelet continues within 35 s."""
    script = f"""
        {before}
        until {IS_PAUSED}; do sleep 0.05; done
        systemctl kill --signal=KILL 'upgrade-cp-????????-*'
        killed=$(date +%s.%N)
        {IS_PAUSED} || {{ echo 'the pause has ended before the kill'; exit 1; }}
        while {IS_PAUSED} && [ $(($(date +%s) - ${{killed%.*}})) -lt 60 ]; do sleep 0.1; done
        echo $killed $(date +%s.%N)
    """
    killed, continued = map(float, lab.run("cp1", script, limit=600).out.split())
    figure("kubelet-paused-after-sigkill", round(continued - killed, 1), "s", "at most 35")
    assert continued - killed <= 35


def await_resumed(lab):
    until("the end of the unit that resumes", 300, lambda: lab.run("cp1", RESUME_UNITS).out, every=1)


def unready_since(lab, began):
    """The events that report the Node as not Ready, and were last seen at this UTC time or later."""
    events = lab.api.get("/api/v1/events?fieldSelector=involvedObject.kind%3DNode,reason%3DNodeNotReady")["items"]
    return [event["message"] for event in events if event["lastTimestamp"] >= began]


def test_abort_restarts_nothing_that_is_healthy(lab, operator):
    etcd_before = etcd_version(lab)
    start_and_kill_client(operator, planned(operator, "--no-trial"), "replace-etcd")
    kill_in_pause(lab)
    await_resumed(lab)
    processes = lab.run("cp1", "pgrep -x 'kubelet|etcd|kube-apiserver'").out

    output = operator.run("abort").stderr
    assert lab.run("cp1", "pgrep -x 'kubelet|etcd|kube-apiserver'").out == processes
    assert etcd_version(lab) != etcd_before
    assert lines_with(output, "etcd runs", etcd_version(lab))
    assert lines_with(output, "API servers", OLD)
    assert "restarting" not in output
    assert_clean(lab)


def test_abort_announces_a_revert_and_waits_for_it(lab, operator):
    start_and_kill_client(operator, planned(operator, "--no-drain", "--no-trial"), "replace-control-plane")
    kill_in_pause(lab, BREAK_SCHEDULER)
    until("the API", 300, lambda: "" if lab.api.ask("GET", "/readyz")[0] == 200 else "it is not ready")
    assert lab.api.get("/version")["gitVersion"] == NEW

    output = operator.run("abort").stderr
    assert lab.api.get("/version")["gitVersion"] == OLD
    assert len(lab.run("cp1", PROCESSES).out.split()) == 5
    assert lines_with(output, "restarting", "kubelet", "etcd", "kube-apiserver")
    assert lines_with(output, "all at", OLD)
    assert lines_with(output, "etcd runs", etcd_version(lab))
    assert_clean(lab)
    until("the mirror pods", 300, lambda: "" if versions(lab) == {OLD} else str(versions(lab)), every=2)


def test_applications_keep_serving_and_apply_finishes_without_another_restart(lab, operator):
    plan = planned(operator, "--no-drain")
    began = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    with small_site.probing(lab) as requests:
        start_and_kill_client(operator, plan, "replace-control-plane")
        kill_in_pause(lab)
        end = time.monotonic() + GRACE_SECONDS
        await_resumed(lab)
        until("the node controller's grace period", 2 * GRACE_SECONDS, lambda: "it lasts" * (time.monotonic() < end))
    show(lab.run("cp1", "journalctl -u resume-upgrade-cp-replacement -n 8 -o short-precise").out)
    for name, result in requests.items():
        figure(f"killed-action-{name}-failed", len(result.failures), f"of {result.sent}", "0")
    processes = lab.run("cp1", PROCESSES).out

    operator.run("apply", str(plan), "--yes")
    assert lab.run("cp1", PROCESSES).out == processes
    assert versions(lab) == {NEW}
    assert_clean(lab)
    assert unready_since(lab, began) == []
    assert {name: result.failures for name, result in requests.items() if result.failures} == {}
    assert all(result.sent > 100 for result in requests.values())
