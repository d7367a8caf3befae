"""Removed feature gates are left out of a node's new files, with the real kubeadm and components."""

import re

import pytest
import yaml

from kubectl_upgrade.differences.compare import compare
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules.gates import permanent_gates
from kubectl_upgrade.world import Machine
from tests.support.lab_cache import cached_files
from tests.support.node.kubeadm_versions import install_kubeadm
from tests.support.node.kubeadm_worker import ACTION, COPY, KUBELET, node, objects
from tests.support.node.machine import KEEP
from tests.support.node.rendered import control_plane, layers

__all__ = ["control_plane", "layers", "node", "objects"]  # fixtures

OLD, NEW = "v1.33.4", "v1.34.3"
GONE, STAYS = "ElasticIndexedJob", "ContextualLogging"
FLAGS, CONFIG = "/var/lib/kubelet/kubeadm-flags.env", "/var/lib/kubelet/config.yaml"


def binary(version, name):
    return cached_files(f"conda-forge-{version}-*/{name}")[0]


@pytest.fixture
def worker(node):
    install_kubeadm(node, NEW)
    node.must(f"mkdir -p {KEEP}/binaries; ln -s {binary(NEW, 'kubelet')} {KEEP}/binaries/kubelet")
    start = f"/usr/bin/kubelet --config={CONFIG} $KUBELET_KUBEADM_ARGS"
    node.write("/kubelet.service", f"[Service]\nEnvironmentFile={FLAGS}\nExecStart={start}\n")
    node.program("systemctl", '#!/bin/sh\ncase "$*" in *FragmentPath*) echo /kubelet.service ;; esac\n')
    return node


@pytest.mark.parametrize("place", ["kubelet-config", FLAGS, CONFIG])
def test_the_new_kubelet_starts_only_without_the_gate(worker, objects, place):
    gates, kept = f"featureGates: {{{GONE}: true, {STAYS}: false}}\n", ()
    # the new kubeadm has no such gate either, and reads kubeadm-config before the plan changes it
    objects["kubeadm-config"]["data"]["ClusterConfiguration"] += "featureGates: {EtcdLearnerMode: true}\n"
    if place == FLAGS:
        worker.write(FLAGS, f'KUBELET_KUBEADM_ARGS="--feature-gates {GONE}=1 --v=2 --feature-gates={STAYS}=false"\n')
    elif place == CONFIG:
        worker.write(CONFIG, KUBELET + gates)
        kept = ("kubelet/featureGates",)
    else:
        objects[place]["data"]["kubelet"] += gates
        worker.write(CONFIG, KUBELET + gates)
    assert worker.act("keep-settings", *kept, f"drop={GONE}=false").code == 0
    refused = worker.act("try-kubelet", NEW, "none")
    assert (refused.code, GONE in refused.text) == (1, True), refused.text
    assert worker.act("keep-settings", *kept, f"drop={GONE}=true").code == 0
    tried = worker.act("try-kubelet", NEW, "none")
    assert Tag.TRIED.texts(tried.text.splitlines()), tried.text
    shown = compare("trial", tried.text, Version.parse(NEW), Machine("w1", "192.0.2.1")).differences
    signs = [line[0] for lines in shown.values() for line in lines if GONE in line]
    assert signs == ["-"], shown
    if place != "kubelet-config":
        worker.must(f"{ACTION}; {COPY}")
        written = worker.file(f"{KEEP}/next{place}").read_text()
        assert (GONE in written, STAYS in written, GONE in worker.file(place).read_text()) == (False, True, True)


def test_a_kept_field_may_lose_its_only_gate(worker):
    worker.write(CONFIG, f"{KUBELET}featureGates:\n  {GONE}: yes\n")
    assert worker.act("keep-settings", "kubelet/featureGates", f"drop={GONE}=true").code == 0
    assert "featureGates" not in yaml.safe_load(worker.must(f"{ACTION}; {COPY}"))


def test_kubeadms_own_upgrade_drops_the_gate_from_its_flags(worker):
    worker.write(FLAGS, f'KUBELET_KUBEADM_ARGS="--v=2 --feature-gates={GONE}=true"\n')
    assert worker.act("keep-settings", f"drop={GONE}=true").code == 0
    worker.must(f"{ACTION}; include kubeadm; kubeadm_upgrade none none all node")
    assert worker.file(FLAGS).read_text() == 'KUBELET_KUBEADM_ARGS="--v=2"\n'


def test_the_rules_agree_with_the_real_components(bare):
    """The old version accepts each permanent value and has it in effect without the gate. The new one refuses it."""
    gates = list(permanent_gates("kube-scheduler", Version.parse(OLD), Version.parse(NEW)))
    old, new = (f"{binary(version, 'kube-scheduler')} --master=http://127.0.0.1:1" for version in (OLD, NEW))
    exits = "--secure-port=0 --write-config-to=/written"
    bare.must(f"{old} {exits} --feature-gates={','.join(gate.setting for gate in gates)}")
    # each gate has a metric that says whether it is enabled
    serve = f"{old} --secure-port=10259 --authorization-always-allow-paths=/metrics --leader-elect=false"
    ask = "curl -sk --retry 60 --retry-delay 1 --retry-connrefused https://127.0.0.1:10259/metrics"
    metrics = bare.must(f"unshare --net sh -c 'ip link set lo up; {serve} 2>/log & {ask}; kill -KILL $!'")
    enabled = dict(re.findall(r'^kubernetes_feature_enabled\{name="(\w+)".*\} ([01])$', metrics, re.MULTILINE))
    assert len(gates) == 5
    for gate in gates:
        assert enabled[gate.gate] == str(int(gate.value)), gate.gate
        assert "unrecognized feature gate" in bare.run(f"{new} {exits} --feature-gates={gate.setting}").text
