"""Where a trial says that the setting stands which a program refuses."""

import pytest

from tests.support import golden
from tests.support.node.machine import KEEP

START = f"""
UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib
. $lib/action.sh; include trial-components trial-errors
trial_dir=/trial; version=v1.37.3; emulated=; without_trial=--no-trial
sh -c "${{program:-false}}" &
echo $! >/trial/$component/pid
"""
END = f"{START} fail_exited $component"
AUDIT, ENCRYPTION, PATCH = "/etc/kubernetes/audit.yaml", "/etc/kubernetes/enc.yaml", "/etc/kubernetes/patches"
CONFIGURATION = "kubeadm-config (kubectl -n kube-system edit cm kubeadm-config)"
POD = f"""\
word kube-apiserver
word --v=2
word --audit-policy-file={AUDIT}
word --encryption-provider-config={ENCRYPTION}
word --client-ca-file=/etc/kubernetes/pki/ca.crt
word --authorization-mode=Node,RBAC,Magic
word --profiling=false
"""
WORDS = {
    'E1220 1 run.go:72] "command failed" err="authorization-mode \\"Magic\\" is not a valid mode"': (
        f"correct --authorization-mode in {CONFIGURATION}, then apply again"
    ),
    f'E1220 1 run.go:72] "command failed" err="no kind \\"Policy\\": from file {AUDIT}"': (
        f"correct {AUDIT}, which --audit-policy-file names, then apply again"
    ),
    'E1220 1 run.go:72] "command failed" err="error while parsing file: Required value"': (
        f"correct that in kubeadm-config, {AUDIT}, {ENCRYPTION} or {PATCH}, then apply again"
    ),
    "Error: unknown flag: --profiling": (f"correct --profiling in {PATCH}/kube-apiserver0+json.yaml, then apply again"),
}


@pytest.fixture
def node(bare):
    """A node on which new programs have been started."""
    bare.write("/trial/kube-apiserver/pod", POD)
    for path in (AUDIT, ENCRYPTION, "/etc/kubernetes/pki/ca.crt"):
        bare.write(path, "")
    bare.write(f"{PATCH}/kube-apiserver0+json.yaml", '[{"op": "add", "value": "--profiling=false"}]')
    return bare


@pytest.mark.parametrize("words", WORDS)
def test_the_place_of_a_refused_setting(node, words):
    node.write("/trial/kube-apiserver/log", words + "\n")
    done = node.run(f"component=kube-apiserver; {END}")
    assert (done.code, "Failed: kube-apiserver v1.37.3 does not start" in done.text) == (1, True), done.text
    assert f"What to do: {WORDS[words]}" in done.text


@pytest.mark.parametrize(("log", "reason"), [("cannot listen\n\n", "cannot listen"), ("", "it exited with code 1")])
def test_an_exit_is_never_reported_without_a_reason(node, log, reason):
    node.write("/trial/kube-apiserver/log", log)
    done = node.run(f"component=kube-apiserver; {END}")
    assert (done.code, f"settings: {reason}" in done.text) == (1, True), done.text


def test_a_high_exit_code_is_not_taken_for_a_signal(node):
    node.write("/trial/kube-apiserver/log", "")
    done = node.run(f"component=kube-apiserver program='exit 255'; {END}")
    assert (done.code, "exited with code 255" in done.text) == (1, True), done.text


def test_a_killed_component_is_not_blamed_on_its_image(node):
    node.write("/trial/kube-apiserver/log", "")
    done = node.run(f"component=kube-apiserver program='kill -TERM $$'; {END}")
    assert (done.code, "remove the image" in done.text) == (1, False), done.text


def test_a_crash_is_not_blamed_on_the_settings(node):
    node.write("/trial/kube-apiserver/log", "")
    node.write("/trial/kube-apiserver/image-name", "example.test/kube-apiserver:v1.37.3\n")
    node.program("crictl", "#!/bin/sh\n")
    done = node.run(f"component=kube-apiserver program='kill -SEGV $$'; {END}")
    assert (done.code, "settings" in done.text) == (1, False), done.text
    assert "SIGSEGV" in done.text
    assert (" rmi example.test/kube-apiserver:v1.37.3" in done.text, "cri-tools" in done.text) == (True, False)
    node.must("rm $(which -a crictl)")
    node.write("/var/lib/kubelet/config.yaml", "containerRuntimeEndpoint: unix:///run/crio/crio.sock\n")
    assert "cri-tools" in node.run(f"component=kube-apiserver program='kill -SEGV $$'; {END}").text


@pytest.mark.parametrize(
    ("log", "code"),
    [
        ('"Failed to renew lease" lock="kube-system/kube-scheduler" err="context deadline exceeded"', 0),
        ("failed to renew lease kube-system/kube-scheduler: timed out waiting for the condition", 0),
        ('"Failed to renew lease" lock="kube-system/kube-scheduler" err="context canceled"', 1),
    ],
)
def test_a_leader_is_restarted_only_if_its_lease_expired(node, log, code):
    node.write("/trial/kube-scheduler/log", f'{log}\n"Leaderelection lost"\n')
    node.write("/trial/kube-scheduler/pod", "word sh\nword -c\nword touch /restarted; sleep 2\n")
    node.must("mkdir /trial/etcd && ln -s / /trial/etcd/root && ln -s / /trial/kube-scheduler/root")
    done = node.run(f"component=kube-scheduler; {START} await_component $component test -e /restarted")
    assert done.code == code, done.text


def test_etcd_is_called_by_its_own_version(node):
    node.write("/etc/kubernetes/manifests/etcd.yaml", "")
    node.write("/trial/etcd/pod", "word etcd\nword --experimental-x=true\n")
    node.write("/trial/etcd/image-name", "registry.k8s.io/etcd:3.7.0-0\n")
    node.write("/trial/etcd/log", "flag provided but not defined: -experimental-x\n")
    done = node.run(f"component=etcd; {END}")
    assert "Failed: etcd 3.7.0 does not start with this node's settings: flag provided" in done.text
    assert f"What to do: correct --experimental-x in {CONFIGURATION}" in done.text


def test_a_variable_that_only_the_kubelet_knows_is_no_wrong_setting(node):
    node.write("/trial/kube-apiserver/pod", f"{POD}word --bind-address=$(POD_IP)\n")
    node.write("/trial/kube-apiserver/log", 'Error: invalid argument "$(POD_IP)" for "--bind-address" flag\n')
    done = node.run(f'not_tried() {{ echo "$1"; exit 0; }}; component=kube-apiserver; {END}')
    assert done.code == 0, done.text
    golden.check_lines(done.text, "variable", "kubelet")


@pytest.mark.parametrize(
    ("error", "log", "code"),
    [
        ("these checks of /readyz fail: informer-sync", "", 0),
        ("these checks of /readyz fail: kms-providers", "", 1),
        ("while setting up external-jwt-signer: context deadline exceeded", "", 1),
        ("error creating storage factory: context deadline exceeded", "remote error: tls: expired certificate", 1),
        ("Internal error occurred: got unexpected nil transformer", "failed to create connection to unix socket", 1),
        ("Error starting controllers: mask size is too small", "successfully acquired lease kube-system/leader", 1),
        ("", "", 1),
    ],
)
def test_no_control_excuses_a_fault_that_a_running_process_survives(node, error, log, code):
    node.write("/trial/kube-apiserver/log", log)
    control = f"""UPGRADE_CP_PROVEN=' kube-apiserver'; not_tried() {{ exit 0; }}
        start_control() {{ run_control kube-apiserver '{error}'; }}"""
    done = node.run(f"component=kube-apiserver; {START} {control}; run_control kube-apiserver '{error}'; exit 1")
    assert done.code == code, done.text
