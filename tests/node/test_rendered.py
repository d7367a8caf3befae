"""The fact `rendered`: compares manifests with those that a real kubeadm, built by the lab, would write."""

import json

import pytest
import yaml

from kubectl_upgrade import node
from kubectl_upgrade.facts.hosts import FACTS
from kubectl_upgrade.model.host.configuration import Difference, Rendered
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.world import FactOutput
from tests.support.node.machine import KEEP, Machine
from tests.support.node.rendered import CONFIGURATION, MANIFESTS, VERSION, configure, control_plane, layers

__all__ = ["control_plane", "layers"]  # fixtures

PATCH = "spec:\n  containers:\n  - name: kube-apiserver\n    env:\n    - {name: PASSWORD, value: hunter2}\n"


def change(machine: Machine, component: str, old: str, new: str) -> None:
    file = machine.file(f"{MANIFESTS}/{component}.yaml")
    text = file.read_text()
    assert old in text
    file.write_text(text.replace(old, new, 1))


def asked(machine: Machine) -> Rendered | Unknown:
    machine.write("/fact", node.fact("rendered"))
    before = written(machine)
    done = machine.run("exec sh /fact")
    assert written(machine) == before
    found = FACTS["rendered"].parse(FactOutput(done.code, done.text))
    assert isinstance(found, Rendered | Unknown)
    assert "hunter2" not in repr(found)
    return found


def written(machine: Machine) -> dict[str, float]:
    """Changed files with their times."""
    return {str(path): path.lstat().st_mtime for path in machine.upper.rglob("*")}


def differences(machine: Machine, component: str = "kube-apiserver") -> tuple[Difference, ...]:
    found = asked(machine)
    assert isinstance(found, Rendered), found
    assert found.comparable
    others = {name: there for name, there in found.differences.items() if name != component}
    assert not any(others.values()), others
    return found.differences[component]


def test_a_new_control_plane_has_no_differences(control_plane: Machine) -> None:
    found = asked(control_plane)
    assert isinstance(found, Rendered), found
    assert found.comparable
    components = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
    assert found.differences == dict.fromkeys(components, ())


def test_formatting_and_certificate_authorities_do_not_matter(control_plane: Machine) -> None:
    change(control_plane, "kube-apiserver", "    - --profiling=false\n", "")
    change(
        control_plane,
        "kube-apiserver",
        "    - kube-apiserver\n",
        "    - kube-apiserver # ours\n    - --profiling=false\n",
    )
    change(control_plane, "kube-scheduler", "--leader-elect=true", '"--leader-elect"\n    - "true"')
    control_plane.must("mkdir -p /etc/pki/tls/certs /etc/pki/ca-trust /etc/ca-certificates")
    assert differences(control_plane) == ()


def test_manual_changes_are_found(control_plane: Machine) -> None:
    change(control_plane, "kube-apiserver", "    - --profiling=false\n", "    - --audit-log-path=/var/log/audit\n")
    change(control_plane, "kube-apiserver", "cpu: 250m", "cpu: '2'")
    change(control_plane, "kube-apiserver", "=Node,RBAC\n", "=Node\n    - --oidc-issuer-url=https://u:hunter2@x\n")
    volume = "  volumes:\n  - hostPath:\n      path: /var/log\n    name: audit\n"
    change(control_plane, "kube-apiserver", "  volumes:\n", volume)
    change(control_plane, "kube-apiserver", "    image: ", "    env:\n    - {name: TOKEN, value: hunter2}\n    image: ")
    assert differences(control_plane) == (
        Difference(what="--audit-log-path", now="/var/log/audit", later=None),
        Difference(what="--authorization-mode", now="Node", later="Node,RBAC"),
        Difference(what="--oidc-issuer-url", now="https://***@x", later=None),
        Difference(what="--profiling", now=None, later="false"),
        Difference(what="env TOKEN", now="", later=None),
        Difference(what="resources", now="requests.cpu 2", later="requests.cpu 250m"),
        Difference(what="volume audit", now="hostPath.path /var/log", later=None),
    )


def test_a_member_that_joined_a_cluster(control_plane: Machine) -> None:
    first = "    - --initial-cluster=cp1=https://10.99.0.11:2380\n"
    joined = first.replace("cp1", "cp2=https://10.99.0.12:2380,cp1") + "    - --initial-cluster-state=existing\n"
    change(control_plane, "etcd", first, joined)
    change(control_plane, "etcd", "--snapshot-count=10000", "--snapshot-count=5000")
    expected = Difference(what="--snapshot-count", now="5000", later="10000")
    assert differences(control_plane, "etcd") == (expected,)


def test_a_patch_that_has_not_been_applied(control_plane: Machine) -> None:
    control_plane.write("/etc/kubernetes/patches/kube-apiserver+strategic.yaml", PATCH)
    assert differences(control_plane) == (Difference(what="env PASSWORD", now=None, later=""),)
    assert asked(control_plane).newer_patches == ("kube-apiserver",)  # type: ignore[union-attr]


def test_proxies_of_systemd_are_rendered_only_if_the_control_plane_uses_them(control_plane: Machine) -> None:
    control_plane.write("/environment", "LANG=C\nNO_PROXY=$'10.0.0.0/8, *.local'\nHTTPS_PROXY=http://proxy:3128\n")
    assert differences(control_plane) == ()
    proxies = "NO_PROXY='10.0.0.0/8, *.local' HTTPS_PROXY=http://proxy:3128"
    control_plane.must(f"{proxies} kubeadm init phase control-plane all --config /init")
    assert differences(control_plane) == ()
    assert "HTTPS_PROXY" in upgraded(control_plane)


def upgraded(machine: Machine) -> str:
    """The API server's manifest as the trial and the upgrade write it."""
    begin = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; kubeadm=kubeadm; . $lib/action.sh; include node-copy"
    return machine.must(f"{begin}; write_manifests {VERSION} /new; cat /new/kube-apiserver.yaml")


def kubeadm(machine: Machine, version: str = VERSION, below: str = "") -> None:
    """Install a kubeadm that reports another version, or that writes to another directory."""
    machine.must("rm /usr/local/bin/kubeadm")
    version_check = f'[ "$1" = version ] && echo {version} && exit'
    folder = f"KUBEADM_INIT_DRYRUN_DIR=$KUBEADM_INIT_DRYRUN_DIR{below}"
    script = f'#!/bin/sh\n{version_check}\n{folder} exec /opt/kubeadm/usr/bin/kubeadm "$@"\n'
    machine.program("kubeadm", script)


def test_a_kubeadm_that_writes_elsewhere_gives_no_result(control_plane: Machine) -> None:
    kubeadm(control_plane, below="/../elsewhere")
    found = asked(control_plane)
    assert isinstance(found, Unknown)
    assert "kubeadm did not write any manifest" in found.reason


def test_a_joined_control_plane_with_an_external_ca_is_rendered(control_plane: Machine) -> None:
    control_plane.must("for phase in certs kubeconfig; do kubeadm init phase $phase all --config /init; done")
    control_plane.must("rm /etc/kubernetes/pki/ca.key && kubeadm init phase control-plane all --config /init")
    control_plane.must("rm /etc/kubernetes/super-admin.conf")
    assert differences(control_plane) == ()
    assert "kube-apiserver" in upgraded(control_plane)


def test_manifests_are_rendered_for_their_own_version(control_plane: Machine) -> None:
    configure(control_plane, CONFIGURATION.replace(VERSION, "v1.37.3"))
    found = asked(control_plane)
    assert isinstance(found, Rendered), found
    assert (str(found.cluster), found.comparable, any(found.differences.values())) == ("v1.37.3", False, False)
    configure(control_plane, CONFIGURATION.replace(VERSION, "v1.37.3").replace("v1beta4", "v1beta9"))
    assert "v1beta9" in asked(control_plane).skipped  # type: ignore[union-attr]


def test_manifests_are_unknown_without_an_answer_of_the_api(control_plane: Machine) -> None:
    control_plane.write("/answer", "curl: (7) Failed to connect\n000")
    found = asked(control_plane)
    assert isinstance(found, Unknown)
    assert "kubeadm-config answered 000" in found.reason


def test_what_cannot_be_rendered_is_unknown(control_plane: Machine) -> None:
    def reason(old: str, new: str) -> str:
        configure(control_plane, CONFIGURATION.replace(old, new))
        found = asked(control_plane)
        assert isinstance(found, Unknown)
        return found.reason

    assert "no kubernetesVersion" in reason("kubernetesVersion", "version")
    assert "RootlessControlPlane" in reason("dns: {}", "featureGates:\n  RootlessControlPlane: true")
    invalid = reason("10.96.0.0/12", "nonsense")
    assert "nonsense" in invalid
    assert invalid.startswith(f"kubeadm {VERSION} failed: ")
    change(control_plane, "kube-apiserver", "advertise-address.endpoint: 10.99.0.11:6443", "other: x")
    assert "no endpoint is annotated" in reason("", "")


@pytest.mark.parametrize("signal", ["TERM", "KILL"])
def test_nothing_is_left_when_it_is_killed(control_plane: Machine, signal: str) -> None:
    """Kubeadm has written its manifests and does not end."""
    slow = '#!/bin/sh\n/opt/kubeadm/usr/bin/kubeadm "$@" && [ "$1" = version ] || { echo >/begun; sleep 60; }\n'
    control_plane.must("rm /usr/local/bin/kubeadm; mkfifo /begun")
    control_plane.program("kubeadm", slow)
    control_plane.write("/fact", node.fact("rendered"))
    before = written(control_plane)
    started = control_plane.start("exec timeout 30 sh /fact")
    control_plane.must("timeout 20 cat /begun")
    control_plane.must(f"pkill --signal {signal} --session $(cat /session)")
    started.wait(timeout=10)
    control_plane.must("rm /session")
    assert written(control_plane) == before


def test_the_running_version_is_rendered_from_a_kubeadm_config_in_json(control_plane):
    """If the version were not replaced, kubeadm would render other images."""
    configure(control_plane, json.dumps({**yaml.safe_load(CONFIGURATION), "kubernetesVersion": f"{VERSION}9"}))
    found = asked(control_plane)
    assert (str(found.cluster), found.differences["kube-apiserver"]) == (f"{VERSION}9", ())
