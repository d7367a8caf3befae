"""Examines the upgrade of 3 control planes and 3 workers behind a load balancer, which was disturbed several times."""

import json
import re

import pytest

from kubectl_upgrade.engine.run_state.history import JournalState
from kubectl_upgrade.report.times import times_of
from kubectl_upgrade.world.state.journal import read_entries
from tests.e2e.support import plain_comparison
from tests.e2e.support.disturbed_upgrade import NEVER_READY, REPLACE, UpgradeRecord, packages
from tests.e2e.support.figures import assert_available, figure
from tests.e2e.support.nodes import node_states
from tests.e2e.support.operator import TO, WAIVER
from tests.effects import recording
from tests.lab.disasters import ETCDCTL
from tests.lab.lab import Lab
from tests.lab.versions import Version

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": (
        "An upgrade finishes despite a killed client, a cut ssh connection and a takeover, with systemd-resolved, "
        "metrics-server and Flux. Each version is built from its own source."
    ),
    "nodes": ["3+3"],
    "versions": "v1.36 to v1.37",
    "has": ["containerd 2", "flannel"],
    "alone": True,
}

# the etcd that kubeadm of version TO installs
ETCD = "3.7.0"
KUBERNETES_PACKAGES = {"kubeadm", "kubelet", "kubectl"}


def test_a_restart_goes_on_after_its_client_was_killed(record: UpgradeRecord) -> None:
    assert REPLACE in record.killed_while
    assert "continuing run" in record.paused


def test_status_shows_the_running_action_without_a_client(record: UpgradeRecord) -> None:
    """Printed for somebody who has neither the plan nor the state folder."""
    # on a busy machine it may just have ended
    assert re.search(rf"node   cp1 .*in process.*{REPLACE}: (running, started 2|exited 0)", record.status)
    assert re.search(r"--take-over [0-9a-f]{8}", record.status)


def test_apply_waits_for_a_lost_connection(record: UpgradeRecord) -> None:
    lost = [line for line in record.paused.splitlines() if "connection lost" in line]
    assert lost, f"ssh was cut at {record.cut_while}:\n{record.paused}"
    assert all("cp2" in line and f"does not affect {REPLACE}" in line for line in lost)


def test_another_operator_is_refused_and_may_take_over(record: UpgradeRecord) -> None:
    assert re.search(rf"locked by run [0-9a-f]{{8}} of .* at {TO}/other-control-planes/cp3", record.refused)
    assert "taking over run" in record.finished
    repeated = [line for line in record.finished.splitlines() if "kubeadm upgrade" in line and "cp" in line]
    assert repeated == [], "a finished step was repeated"
    refused = record.operator.run("apply", str(record.plan), "--yes", code=3).stderr
    assert "was ended elsewhere" in refused


def test_kubectl_get_agrees_with_the_comparison_in_the_report(record: UpgradeRecord) -> None:
    """The report is that of the second operator, who found the state before the run in the cluster."""
    comparison = json.loads(record.successor.run("report", "-o", "json").stdout)["comparison"]
    before, after = record.first_view, record.last_view
    ours, theirs = plain_comparison.worse(before, after), plain_comparison.reported(comparison["worse"])
    assert f"Deployment default/{NEVER_READY}" in ours & theirs, (ours, comparison)
    # flappy fails its readiness probe every 85 s
    unsettled = plain_comparison.unsettled(before, after) | {"Deployment default/flappy"}
    assert ours - unsettled == theirs - unsettled, comparison
    assert plain_comparison.reported(comparison["stillUnhealthy"]) <= unsettled, comparison
    assert comparison["compared"] == len(after.workloads), sorted(after.workloads)
    assert comparison["unread"] == []


def test_every_node_is_upgraded_ready_and_schedulable(lab: Lab, record: UpgradeRecord) -> None:
    assert node_states(lab) == {node.name: (TO, "True", False) for node in lab.nodes}
    assert f"is at {TO}" in record.finished


def test_static_pods_add_ons_and_configuration_are_upgraded(lab: Lab, record: UpgradeRecord) -> None:
    assert record.finished
    pods = lab.api.get("/api/v1/namespaces/kube-system/pods?labelSelector=tier%3Dcontrol-plane")["items"]
    tags = {
        (pod["spec"]["nodeName"], pod["metadata"]["labels"]["component"]): pod["spec"]["containers"][0]["image"]
        for pod in pods
    }
    assert len(tags) == 12
    for (_, component), image in tags.items():
        assert image.endswith(f":{ETCD}-0" if component == "etcd" else f":{TO}")
    proxy = lab.api.get("/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy")
    assert proxy["spec"]["template"]["spec"]["containers"][0]["image"].endswith(f":{TO}")
    assert proxy["status"]["updatedNumberScheduled"] == proxy["status"]["numberAvailable"] == 6
    config = lab.api.get("/api/v1/namespaces/kube-system/configmaps/kubeadm-config")
    assert f"kubernetesVersion: {TO}" in config["data"]["ClusterConfiguration"]


def test_etcd_has_three_healthy_members(lab: Lab, record: UpgradeRecord) -> None:
    assert record.finished
    members = json.loads(lab.run("cp1", f"{ETCDCTL} endpoint status --cluster -w json").out)
    assert len(members) == 3
    assert {member["Status"]["version"] for member in members} == {ETCD}
    assert len({member["Status"]["leader"] for member in members}) == 1
    assert all(not member["Status"].get("errors") for member in members)


def test_kubeadm_ran_exactly_once_on_each_node(lab: Lab, record: UpgradeRecord) -> None:
    """Each time it runs on a control plane, kubeadm makes a folder for a backup of the kubelet's configuration, and one
    of etcd, which the cleanup deletes. On workers it runs on a copy of the node's files, and leaves nothing.
    """
    assert record.finished
    for node in lab.nodes:
        listed = lab.run(node.name, "ls -A /etc/kubernetes/tmp 2>/dev/null || true").out.split()
        counts = {kind: sum(kind in name for name in listed) for kind in ("kubelet-config", "backup-etcd")}
        runs = 1 if node in lab.spec.control_plane_nodes else 0
        assert counts == {"kubelet-config": runs, "backup-etcd": 0}, f"{node.name}: {listed}"


def test_the_recording_has_commands_files_and_requests(lab: Lab, record: UpgradeRecord) -> None:
    """It is compared with `show --node` when the cluster is deleted."""
    assert record.finished
    wanted = {(REPLACE, "run"), (REPLACE, "file"), ("kubeadm-apply", "api"), ("drain-node", "api")}
    assert wanted <= recording.seen_so_far(lab)


def test_nothing_is_left_behind(lab: Lab, record: UpgradeRecord) -> None:
    assert record.finished
    for node in lab.api.get("/api/v1/nodes")["items"]:
        metadata = node["metadata"]
        assert "upgrade-cp" not in json.dumps([metadata["labels"], metadata["annotations"]])
    leases = lab.api.get("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases")["items"]
    assert "upgrade-cp" not in {lease["metadata"]["name"] for lease in leases}
    units = "systemctl list-units --all --no-legend 'upgrade-cp*'"
    look = f"ls -d /var/lib/upgrade-cp* 2>/dev/null; {units}; pgrep -f upgrade-cp"
    for node in lab.nodes:
        assert lab.run(node.name, look, check=False).out == "", node.name


def test_packages_have_the_version_and_keep_their_holds(lab: Lab, record: UpgradeRecord) -> None:
    for node in lab.nodes:
        before, after = record.before[node.name], packages(lab, node.name)
        assert after["held"] == before["held"] != ""
        changed = {name for name in before.keys() | after.keys() if before.get(name) != after.get(name)}
        assert changed == KUBERNETES_PACKAGES
        assert {after[name] for name in changed} == {f"{TO.removeprefix('v')}-1.1"}
        sources = lab.run(node.name, "cat /etc/apt/sources.list.d/kubernetes.list").out
        assert f"/core:/stable:/{Version.parse(TO).minor_name}/deb/" in sources


def test_the_api_stayed_available(record: UpgradeRecord) -> None:
    for report in record.reports:
        assert_available("api", report)
    assert {report.kind for report in record.reports} == {"read", "write"}


def test_the_tool_itself_takes_little_time(lab: Lab, record: UpgradeRecord) -> None:
    """Time outside kubeadm, drains and waits. Control planes are the first operator's, workers the second's."""
    (journal,) = record.successor.state.rglob("journal.jsonl")
    first, second = times_of(record.past), times_of(JournalState.of(read_entries(journal)))
    for name in (node.name for node in lab.nodes):
        seconds = sum(times[name].rest for times in (first, second) if name in times)
        assert seconds > 0, f"neither journal has the upgrade of {name}"
        figure(f"seconds-outside-kubeadm-drains-waits-{name}", seconds, "s", "<= 30")


def test_a_second_plan_has_nothing_to_do(record: UpgradeRecord) -> None:
    assert record.finished
    again = record.operator.run("plan", "--to", TO, *WAIVER)
    assert "nothing to do" in again.stderr
