"""Adding and removing the argument emulated-version keeps the rest of ClusterConfiguration."""

import pytest
import yaml

from kubectl_upgrade.facts.kubeadm.cluster_configuration import kubeadm_config
from kubectl_upgrade.facts.kubeadm.kubeadm_config_edits import why_not_emulating, with_emulation, without_emulation
from kubectl_upgrade.model.cluster.kubeadm_config import emulated_line
from tests.support import golden

BY_KUBEADM = """\
apiServer:
  certSANs:
  - 192.0.2.1
  extraArgs:
  - name: audit-log-path
    value: "/var/log/audit: here # not there"
apiVersion: kubeadm.k8s.io/v1beta4
controlPlaneEndpoint: 192.0.2.1:6443
controllerManager: {}
etcd:
  local:
    dataDir: /var/lib/etcd
kind: ClusterConfiguration
kubernetesVersion: v1.36.3
scheduler:
  extraArgs:
  - name: bind-address
    value: "1:30"
"""


def test_adding_and_removing_the_argument_restores_the_text():
    emulating = with_emulation(BY_KUBEADM, "v1.36")
    assert emulating.count("  - name: emulated-version\n    value: kube=1.36\n") == 3
    found = yaml.safe_load(emulating)
    assert list(found) == sorted(found)
    assert found["scheduler"]["extraArgs"][0] == {"name": "bind-address", "value": "1:30"}
    assert without_emulation(emulating, "v1.36") == BY_KUBEADM
    components = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
    config_map = {"data": {"ClusterConfiguration": emulating}}
    assert kubeadm_config(config_map).emulated == dict.fromkeys(components, "v1.36")


def test_unconfigured_components_get_the_argument_too():
    emulating = with_emulation(BY_KUBEADM.replace("controllerManager: {}\n", ""), "v1.36")
    assert without_emulation(emulating, "v1.36") == BY_KUBEADM


def test_the_users_own_argument_stays():
    own = BY_KUBEADM.replace("name: bind-address", "name: emulated-version").replace('"1:30"', "kube=1.35")
    assert without_emulation(own, "v1.36") == own
    golden.check(why_not_emulating(own), "scheduler.extraArgs", "emulated-version")


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (BY_KUBEADM, ""),
        ("apiServer: {extraArgs: {v: '2'}}", "apiServer.extraArgs is not a list of names and values"),
        ("apiServer: yes", "apiServer is not a mapping"),
        ("- a", "ClusterConfiguration is not a mapping"),
        ("a: [", "line 2, column 1: did not find"),
    ],
)
def test_a_configuration_that_cannot_be_changed_says_why(text, reason):
    assert why_not_emulating(text).startswith(reason)
    assert bool(why_not_emulating(text)) == bool(reason)


@pytest.mark.parametrize(
    ("value", "line"),
    [("kube=1.36", "v1.36"), ("1.36", "v1.36"), ("wardle=1.2,kube=1.35", "v1.35"), ("wardle=1.2", ""), ("", "")],
)
def test_the_emulated_minor_is_that_of_kubernetes(value, line):
    assert emulated_line(value) == line
