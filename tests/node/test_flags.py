"""The fact `flags`: configured flags, feature gates and where each comes from."""

import pytest

from kubectl_upgrade import node
from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.model.host.configuration import ComponentFlags
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.world import FactOutput
from tests.support import golden
from tests.support.node.kubelet_unit import DROP_IN, EXTRA, FILES, FLAGS, SYSTEMCTL
from tests.support.node.machine import Machine

CONFIG = "/var/lib/kubelet/config.yaml"
MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"
PATCHES = "/etc/kubernetes/patches"
APISERVER = """\
apiVersion: v1
kind: Pod
metadata:
  annotations:
    kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint: 10.99.0.11:6443
  labels:
    component: kube-apiserver
    tier: control-plane
  name: kube-apiserver
  namespace: kube-system
spec:
  containers:
  - command:
    - kube-apiserver
    - --advertise-address=10.99.0.11
    - --enable-admission-plugins=NodeRestriction,PodSecurity
    - --etcd-servers=https://127.0.0.1:2379
    - --feature-gates=A=true,B=false
    - '--oidc-issuer-url=https://user:hunter2@example.com'
    image: registry.k8s.io/kube-apiserver:v1.34.4
    imagePullPolicy: IfNotPresent
    livenessProbe:
      failureThreshold: 8
      httpGet:
        host: 10.99.0.11
        path: /livez
        port: probe-port
        scheme: HTTPS
    name: kube-apiserver
    ports:
    - containerPort: 6443
      name: probe-port
      protocol: TCP
  hostNetwork: true
  volumes:
  - hostPath:
      path: /etc/ssl/certs
      type: DirectoryOrCreate
    name: ca-certs
status: {}
"""
SIDECAR = "  containers:\n  - args:\n    - --cloud-config=x\n    image: example.com/sidecar:1\n    name: sidecar\n"


def ask(machine: Machine) -> dict[tuple[str, str], ComponentFlags] | Unknown:
    """Flags by component and place. No value that may be a secret is kept."""
    machine.write("/fact", node.fact("flags"))
    done = machine.run("exec sh /fact")
    found = FACTS["flags"].parse(FactOutput(done.code, done.text))
    assert "hunter2" not in f"{done.text}{found}"
    if isinstance(found, Unknown):
        return found
    assert isinstance(found, tuple)
    return {(given.component, given.place): given for given in found}


def known(machine: Machine) -> dict[tuple[str, str], ComponentFlags]:
    found = ask(machine)
    assert isinstance(found, dict), found
    return found


@pytest.fixture
def host(bare: Machine) -> Machine:
    """A worker whose kubelet was set up by kubeadm."""
    for path, text in FILES.items():
        bare.write(path, text)
    bare.program("systemctl", SYSTEMCTL)
    return bare


def test_flags_of_a_kubelet_are_listed_by_file(host: Machine) -> None:
    host.write(FLAGS, 'KUBELET_KUBEADM_ARGS="--pod_infra_container_image=registry.k8s.io/pause:3.10 --v=2"\n')
    host.write(EXTRA, "KUBELET_EXTRA_ARGS=--node-labels=a=hunter2 --feature-gates A=true,B=false --v 2\n")
    found = known(host)
    assert found["kubelet", DROP_IN].flags == ("bootstrap-kubeconfig", "kubeconfig", "config")
    assert found["kubelet", FLAGS].flags == ("pod-infra-container-image", "v")
    assert found["kubelet", EXTRA].flags == ("node-labels", "feature-gates", "v")
    assert found["kubelet", EXTRA].gates == ("A", "B")
    assert len(found) == 3


def test_settings_that_do_not_reach_the_kubelet_are_ignored(host: Machine) -> None:
    host.write("/etc/sysconfig/kubelet", "KUBELET_EXTRA_ARGS=--nobody-reads-this\n")
    host.write(EXTRA, "# KUBELET_EXTRA_ARGS=--x\nKUBELET_EXTRA_ARGS=\n")
    assert set(known(host)) == {("kubelet", DROP_IN), ("kubelet", FLAGS)}


def test_flags_are_read_from_the_file_of_rpm_systems(host: Machine) -> None:
    host.write(DROP_IN, FILES[DROP_IN].replace(EXTRA, "/etc/sysconfig/kubelet"))
    host.write("/etc/sysconfig/kubelet", "KUBELET_EXTRA_ARGS=--x\n")
    assert known(host)["kubelet", "/etc/sysconfig/kubelet"].flags == ("x",)


@pytest.mark.parametrize(
    "gates",
    [
        "featureGates:\n  A: true\n  # C: true\n  B: false # since 2021\n",
        "featureGates: {A: true, B: false}\n",
        '"featureGates":\n  {"A": true,\n   "B": false\n  }\n',
    ],
)
def test_feature_gates_of_the_kubelets_configuration_are_read(host: Machine, gates: str) -> None:
    host.write(DROP_IN, FILES[DROP_IN].replace("--config=/c", f"--config={CONFIG}"))
    host.write(CONFIG, f"apiVersion: kubelet.config.k8s.io/v1beta1\nauthentication:\n  x509: {{}}\n{gates}kind: K\n")
    assert known(host)["kubelet", CONFIG].gates == ("A", "B")


@pytest.mark.parametrize("text", ["kind: K\n", "featureGates: {}\n", "featureGates:\nkind: K\n", "featureGates: ~\n"])
def test_a_configuration_without_gates_is_left_out(host: Machine, text: str) -> None:
    host.write(DROP_IN, FILES[DROP_IN].replace("--config=/c", f"--config={CONFIG}"))
    host.write(CONFIG, text)
    assert ("kubelet", CONFIG) not in known(host)


def test_feature_gates_in_drop_ins_and_patches_are_read(host: Machine) -> None:
    host.write(EXTRA, f"KUBELET_EXTRA_ARGS=--config-dir /etc/kubelet.d --config {CONFIG}\n")
    host.write(f"{PATCHES}/kubeletconfiguration2.json", '{"featureGates": {"D": false}}\n')
    host.write("/etc/kubelet.d/10.conf", "featureGates:\n  A: true\n")
    host.write(f"{PATCHES}/kubeletconfiguration.yaml", "featureGates:\n  B: true\n")
    host.write(f"{PATCHES}/kubeletconfiguration1+json.json", '[{"op": "add", "path": "/featureGates/C", "value": 1}]\n')
    found = known(host)
    assert found["kubelet", "/etc/kubelet.d/10.conf"].gates == ("A",)
    assert found["kubelet", f"{PATCHES}/kubeletconfiguration.yaml"].gates == ("B",)
    assert found["kubelet", f"{PATCHES}/kubeletconfiguration1+json.json"].gates == ("C",)
    assert found["kubelet", f"{PATCHES}/kubeletconfiguration2.json"].off == ("D",)


@pytest.mark.parametrize("manifest", [APISERVER, APISERVER.replace("  containers:\n", SIDECAR)])
def test_flags_and_gates_of_a_manifest_are_read(host: Machine, manifest: str) -> None:
    host.write(MANIFEST, manifest)
    assert known(host)["kube-apiserver", MANIFEST] == ComponentFlags(
        component="kube-apiserver",
        place=MANIFEST,
        flags=("advertise-address", "enable-admission-plugins", "etcd-servers", "feature-gates", "oidc-issuer-url"),
        gates=("A", "B"),
        off=("B",),
        plugins=("NodeRestriction", "PodSecurity"),
    )


def test_flags_in_patches_of_manifests_are_read(host: Machine) -> None:
    patch = f"{PATCHES}/kube-apiserver0+strategic.yaml"
    host.write(
        patch, 'spec:\n  # --not-this\n  containers:\n  - args: ["--x=hunter2", "--feature-gates=A=true,B=false"]\n'
    )
    host.write(f"{patch}.bak", "args: [--y]\n")
    host.write(f"{PATCHES}/corednsdeployment.yaml", "args: [--y]\n")
    found = known(host)
    assert found["kube-apiserver", patch].flags == ("x", "feature-gates")
    assert found["kube-apiserver", patch].gates == ("A", "B")
    assert set(found) == {("kubelet", DROP_IN), ("kubelet", FLAGS), ("kubelet", EXTRA), ("kube-apiserver", patch)}


def test_a_command_in_flow_style_is_read(host: Machine) -> None:
    host.write(MANIFEST, "spec: {containers: [{name: kube-apiserver, command: [k, --feature-gates, A=false]}]}")
    assert known(host)["kube-apiserver", MANIFEST].off == ("A",)


@pytest.mark.parametrize(
    ("path", "text", "reason"),
    [
        (MANIFEST, APISERVER.replace("    name: kube-apiserver\n", "    name: other\n"), "has no container"),
        (f"{PATCHES}/etcd.json", '{"hunter2": [}', "is not valid YAML or JSON"),
    ],
)
def test_an_unreadable_file_is_named(host: Machine, path: str, text: str, reason: str) -> None:
    host.write(path, text)
    found = ask(host)
    assert isinstance(found, Unknown)
    assert found.reason.startswith(f"{path} {reason}")


def test_flags_that_name_an_empty_directory_are_marked(host: Machine) -> None:
    host.write(MANIFEST, APISERVER.replace("--advertise-address=10.99.0.11", "--plugin-dir=/opt/volume-plugins/"))
    host.must("mkdir -p /opt/volume-plugins")
    assert known(host)["kube-apiserver", MANIFEST].empty_directories == ("plugin-dir",)
    host.write("/opt/volume-plugins/vendor~driver/driver", "")
    assert known(host)["kube-apiserver", MANIFEST].empty_directories == ()


def test_flags_are_unknown_without_a_unit_for_the_kubelet(host: Machine) -> None:
    host.program("systemctl", "#!/bin/sh\n")
    found = ask(host)
    assert isinstance(found, Unknown)
    golden.check(found.reason, "systemd", "kubelet")
