"""Manual edits of a kubelet's files survive the real kubeadm."""

import json

import pytest
import yaml

from tests.support.node.kubeadm_versions import install_kubeadm
from tests.support.node.kubeadm_worker import ACTION, COPY, KUBELET, SOCKET, node, objects
from tests.support.node.machine import KEEP
from tests.support.node.rendered import control_plane, layers
from tests.support.output import lines_with

__all__ = ["control_plane", "layers", "node", "objects"]  # fixtures

FLAGS, CONFIG = "/var/lib/kubelet/kubeadm-flags.env", "/var/lib/kubelet/config.yaml"
INSTANCE = "/var/lib/kubelet/instance-config.yaml"
RUNTIME, IP, BARE = f"--container-runtime-endpoint={SOCKET}", "--node-ip=192.0.2.5", "--rotate-server-certificates"
ARGS = "KUBELET_KUBEADM_ARGS"
# before and after kubeadm v1.34, which moves the runtime's socket out of the file
EDITS = {
    f'{ARGS}="{RUNTIME} {IP}"\n': f'{ARGS}="{IP}"\n',
    f'#{ARGS}="{RUNTIME}"\n{ARGS}="{RUNTIME} {IP} {BARE}"\n': f'#{ARGS}="{RUNTIME}"\n{ARGS}="{IP} {BARE}"\n',
    f"  {ARGS} = '{BARE} {IP}\r\n  {RUNTIME.replace('=', ' ')}'\r\n": f'  {ARGS}="{BARE} {IP}"\r\n',
    f"{ARGS}=--v=4 {RUNTIME} --v=2 --x='a b'\nGOGC=50\n": f'{ARGS}="--v=4 --v=2 --x=a\\\\ b"\nGOGC=50\n',
}


def test_kubeadm_removes_only_its_own_flag(node):
    install_kubeadm(node, "v1.34.3")
    for before, after in EDITS.items():
        node.write(FLAGS, before)
        node.must(f"rm {INSTANCE}")
        node.must(f"{ACTION}; {COPY}")
        assert node.file(f"{KEEP}/next{FLAGS}").read_bytes().decode() == after
        assert node.file(FLAGS).read_bytes().decode() == before
        assert SOCKET in node.file(INSTANCE).read_text()
    node.must(f"rm {INSTANCE}")
    node.must(
        f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include kubeadm; kubeadm_upgrade none none all node"
    )
    assert node.file(FLAGS).read_bytes().decode() == after


@pytest.mark.parametrize("version", ["v1.34.3", "v1.37.3"])
def test_kept_fields_have_exactly_the_values_of_the_file(node, version):
    """kubelet-config has another key in evictionHard, which a plain merge patch would add."""
    install_kubeadm(node, version)
    kept = {"maxPods": 250, "evictionHard": {"memory.available": "500Mi"}, "syncFrequency": "90s", "providerID": "on"}
    node.write(CONFIG, json.dumps({**yaml.safe_load(KUBELET), **kept}, indent=2))
    assert node.act("keep-settings", *(f"kubelet/{name}" for name in (*kept, "clusterDomain"))).code == 0
    written = yaml.safe_load(node.must(f"{ACTION}; {COPY}"))
    assert {name: written.get(name) for name in (*kept, "clusterDomain")} == {**kept, "clusterDomain": None}


def test_a_field_that_kubeadm_overrides_stops_each_step_before_a_change(node):
    node.write(CONFIG, f"{KUBELET}maxPods: 250\n")
    node.write(INSTANCE, f"containerRuntimeEndpoint: {SOCKET}\nmaxPods: 50\n")
    version = node.must("kubeadm version -o short").strip()
    kubelet = f'[ "$1" != --version ] || exec echo Kubernetes {version}\necho Error: no client provided\n'
    node.write(f"{KEEP}/binaries/kubelet", f"#!/bin/sh\n{kubelet}")
    steps = [("keep-settings", "kubelet/maxPods"), ("try-kubelet", version, "none")]
    for done in (*(node.act(*step) for step in steps), node.run(f"{ACTION}; {COPY}")):
        assert done.code == 1
        assert lines_with(done.text, "Failed", "maxPods")
        assert lines_with(done.text, "What to do", INSTANCE)
    node.write(INSTANCE, f"containerRuntimeEndpoint: {SOCKET}\n")
    assert [node.act(*step).text.splitlines()[-1].partition(":")[0] for step in steps] == ["recorded", "Tried"]


def test_fields_that_cannot_be_read_are_not_recorded_as_absent(bare):
    bare.write(CONFIG, "maxPods: [250\n")
    done = bare.act("keep-settings", "kubelet/maxPods")
    assert done.code == 1
    assert lines_with(done.text, "Failed", CONFIG)
