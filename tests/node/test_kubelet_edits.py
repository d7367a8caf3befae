"""A node keeps the edits of its kubelet's files that no plan names, with the real kubeadm."""

import pytest
import yaml

from tests.support.node.kubeadm_versions import install_kubeadm
from tests.support.node.kubeadm_worker import ACTION, CLUSTER, COPY, KUBELET, SOCKET, node, objects
from tests.support.node.machine import KEEP
from tests.support.node.rendered import control_plane, layers
from tests.support.output import lines_with

__all__ = ["control_plane", "layers", "node", "objects"]  # fixtures

CONFIG, FLAGS = "/var/lib/kubelet/config.yaml", "/var/lib/kubelet/kubeadm-flags.env"
BACKUP = f"{CONFIG}.upgrade-cp-backup"
RECORD = f"{ACTION}; record_kubelet_baseline"
IN_PLACE = f"{ACTION}; include kubeadm; kubeadm_upgrade none none all node"
RESTORE = ("restore-kubelet-settings", "0123abcd-v1.37.3")


def publish(objects, text, manager="kubeadm", time="2001-01-01T00:00:00Z"):
    fields = {"manager": manager, "time": time, "fieldsV1": {"f:data": {".": {}, "f:kubelet": {}}}}
    objects["kubelet-config"] |= {"metadata": {"managedFields": [fields]}, "data": {"kubelet": text}}


def generated(node):
    """The config.yaml that kubeadm writes on a copy."""
    node.must(f"{ACTION}; {COPY}")
    return yaml.safe_load(node.file(f"{KEEP}/next{CONFIG}").read_text())


def use_version(node, objects, version):
    """Let this kubeadm upload its defaults to kubelet-config."""
    install_kubeadm(node, version)
    objects["kubeadm-config"]["data"]["ClusterConfiguration"] = CLUSTER.format(version)
    printed = node.must("kubeadm config print init-defaults --component-configs KubeletConfiguration 2>/dev/null")
    publish(objects, printed.rpartition("---\n")[2])


def save_backup(node):
    directory = f"/var/backups/upgrade-cp/{RESTORE[1]}"
    node.must(
        f"mkdir -p {directory} && cd {directory} && tar -cf kubernetes.tar -C / {CONFIG[1:]} {FLAGS[1:]} && "
        "sha256sum *.tar >SHA256SUMS"
    )


def files(node):
    return node.must(f"cat {CONFIG} {FLAGS}")


def test_an_unedited_node_has_no_edits_in_an_upgrade_and_its_rollback(node, objects):
    use_version(node, objects, "v1.33.4")
    objects["kubelet-config"]["data"]["kubelet"] += "featureGates:\n  ElasticIndexedJob: true\n"
    node.write(FLAGS, f'KUBELET_KUBEADM_ARGS="--container-runtime-endpoint={SOCKET} --node-ip=192.0.2.5"\n')
    node.must("rm /var/lib/kubelet/instance-config.yaml; kubeadm upgrade node phase kubelet-config")
    before, uploaded = files(node), dict(objects["kubelet-config"])
    save_backup(node)
    node.must(RECORD)
    use_version(node, objects, "v1.34.3")
    for _ in range(2):  # like replace-control-plane and kubeadm-apply
        assert "--patches" not in node.must(IN_PLACE)
    assert "ElasticIndexedJob" not in files(node)
    assert before.startswith(node.file(BACKUP).read_text())

    node.must(f"rm -r {KEEP}; {RECORD}")
    objects["kubelet-config"] = uploaded
    for _ in range(2):
        assert node.act(*RESTORE).code == 0
        assert files(node) == before


@pytest.mark.parametrize("version", ["v1.34.3", "v1.37.3"])
def test_edits_are_kept_and_changes_during_the_run_are_rolled_out(node, objects, version):
    use_version(node, objects, version)
    publish(objects, f"{KUBELET}maxPods: 100\npodPidsLimit: 100\ncpuCFSQuota: false\nkubeAPIQPS: 7\n")
    edits = {"podPidsLimit": 4096, "registryPullQPS": 0, "readOnlyPort": 0, "evictionHard": {"memory.available": "1Gi"}}
    node.write(CONFIG, f"{KUBELET}maxPods: 100\nkubeAPIQPS: 7\n{yaml.safe_dump(edits)}")
    node.must(RECORD)
    publish(objects, f"{KUBELET}maxPods: 120\npodPidsLimit: 120\ncpuCFSQuota: false\nkubeAPIBurst: 9\n")
    node.must(f"echo 'serializeImagePulls: false' >>{CONFIG}")
    before = node.file(CONFIG).read_text()
    expected = {**edits, "serializeImagePulls": False, "maxPods": 120, "kubeAPIBurst": 9}
    for _ in range(2):
        written = generated(node)
        assert written.items() >= expected.items()
        assert written.keys().isdisjoint({"cpuCFSQuota", "kubeAPIQPS"})
        node.must(IN_PLACE)
        assert yaml.safe_load(node.file(CONFIG).read_text()) == written
        assert node.file(BACKUP).read_text() == before


def test_a_newer_kubelet_config_replaces_only_the_fields_that_the_plan_names(node, objects):
    node.write(CONFIG, f"{KUBELET}maxPods: 100\npodPidsLimit: 4096\nkubeAPIQPS: 7\n")
    node.must(f"touch -d 2000-01-01 {CONFIG}")
    publish(objects, f"{KUBELET}maxPods: 120\npodPidsLimit: 100\nkubeAPIBurst: 9\n", "kubectl-edit")
    names = ("maxPods", "podPidsLimit", "kubeAPIQPS", "kubeAPIBurst")
    assert list(map(generated(node).get, names)) == [120, 100, 7, 9]
    assert lines_with(node.must("cat /messages"), "Attention", "maxPods podPidsLimit")
    assert node.act("keep-settings", "regenerate=kubelet/maxPods").code == 0
    assert list(map(generated(node).get, names)) == [120, 4096, 7, 9]


def test_a_newer_patch_takes_precedence(node):
    node.write(CONFIG, f"{KUBELET}maxPods: 100\npodPidsLimit: 4096\n")
    node.must(f"touch -d 2000-01-01 {CONFIG}")
    node.write("/etc/kubernetes/patches/kubeletconfiguration.yaml", "maxPods: 120 # podPidsLimit\n")
    written = node.must(f"{ACTION}; {COPY.replace('none', 'standard')}")
    assert lines_with(written, "maxPods: 120")
    assert lines_with(written, "podPidsLimit: 4096")


def test_all_values_are_kept_if_kubelet_config_cannot_be_read(node, objects):
    del objects["kubelet-config"]
    assert lines_with(node.must(f"{ACTION}; find_kubelet_edits"), "cannot read", "kubelet-config")
    assert node.file(f"{KEEP}/kubelet-edits.yaml").read_text() == 'cgroupDriver: "systemd"\n'


def test_a_restored_control_plane_keeps_later_edits(node, objects):
    """kubeAPIQPS has come from kubelet-config, which the rollback restores."""
    node.write(CONFIG, f"{KUBELET}kubeAPIQPS: 7\nclusterDNS:\n- 10.0.0.10\n")
    node.write(FLAGS, 'KUBELET_KUBEADM_ARGS="--v=2 --pod-infra-container-image=pause --feature-gates=Old=true"\n')
    save_backup(node)
    publish(objects, f"{KUBELET}kubeAPIQPS: 9\nclusterDNS: [10.0.0.10]\n")
    node.write(CONFIG, f"{KUBELET}kubeAPIQPS: 9\nclusterDNS: [10.0.0.10]\nmaxPods: 200\n")
    node.write(FLAGS, 'KUBELET_KUBEADM_ARGS="--node-ip=192.0.2.5"\n')
    before = node.file(CONFIG).read_text()
    for _ in range(2):
        done = node.act(*RESTORE)
        assert done.code == 0, done.text
        restored = yaml.safe_load(node.file(CONFIG).read_text())
        assert restored == {**yaml.safe_load(KUBELET), "kubeAPIQPS": 7, "clusterDNS": ["10.0.0.10"], "maxPods": 200}
        assert node.file(FLAGS).read_text() == (
            'KUBELET_KUBEADM_ARGS="--node-ip=192.0.2.5 --pod-infra-container-image=pause --feature-gates=Old=true"\n'
        )
        assert node.file(BACKUP).read_text() == before
