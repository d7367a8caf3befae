"""Actions on control planes for upgrades in two steps, with stand-ins for kubeadm and the API server."""

import json

import pytest

from tests.node.manifests import manifest
from tests.support.node.machine import KEEP
from tests.support.output import lines_with

MANIFESTS = "/etc/kubernetes/manifests"
COMPONENTS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
# the argument in the form that the new kubeadm writes
ARGUMENTS = "  extraArgs:\n  - name: emulated-version\n    value: kube=1.36\n"
CONFIGURATION = "".join(f"{name}:\n{ARGUMENTS}" for name in ("apiServer", "controllerManager", "scheduler"))
# it removes the argument from the manifests, unless /stays exists
KUBEADM = f"""\
#!/bin/sh
[ "$*" = "version -o short" ] && echo v1.37.3 && exit
printf '<%s>' "$@"; echo
[ -e /stays ] || sed -i /emulated-version/d {MANIFESTS}/kube-*.yaml
"""
CURL = "#!/bin/sh\ncat /answer\nprintf '\\n200'\n"


@pytest.fixture
def node(bare):
    """A control plane at v1.37.3 that emulates v1.36."""
    bare.program("kubeadm", KUBEADM)
    bare.program("curl", CURL)
    bare.write("/etc/kubernetes/admin.conf", "")
    bare.write("/etc/kubernetes/kubelet.conf", "")
    for name in COMPONENTS:
        flags = ("--advertise-address=10.99.0.11", "--emulated-version=kube=1.36")
        bare.write(f"{MANIFESTS}/{name}.yaml", manifest(name, *flags, image=f"k8s/{name}:v1.37.3"))
    answer(bare, CONFIGURATION)
    return bare


def answer(node, configuration):
    """Set the API server's answer to requests for kubeadm-config."""
    data = {"ClusterConfiguration": configuration}
    node.write("/answer", json.dumps({"kind": "ConfigMap", "data": data}, separators=(",", ":")))


FIRST_STEP = [("kubeadm-apply", "v1.37.3", "none", "none"), ("kubeadm-node", "none", "none")]


@pytest.mark.parametrize("action", FIRST_STEP)
def test_add_ons_wait_while_api_servers_emulate(node, action):
    done = node.act(*action, "emulated=1.36")
    assert done.code == 0, done.text
    assert "<--skip-phases=addon>\n" in done.text
    assert "--skip-phases" not in node.act(*action).text


@pytest.mark.parametrize("action", FIRST_STEP)
@pytest.mark.parametrize("change", [("scheduler:\n" + ARGUMENTS, ""), ("kube=1.36", "kube=1.35")])
def test_components_without_the_argument_are_refused(node, action, change):
    answer(node, CONFIGURATION.replace(*change, 1))
    done = node.act(*action, "emulated=1.36")
    assert done.code == 1
    assert lines_with(done.text, "Failed: kubeadm-config", "no longer", "emulated-version 1.36"), done.text
    assert "<upgrade>" not in done.text


def test_manifests_are_rewritten_without_etcd_and_certificates(node):
    done = node.act("rewrite-manifests", "v1.37.3", "none", "apiserver-grace=5", "nudge-kubelet=yes")
    assert done.code == 0, done.text
    options = "<--certificate-renewal=false><--etcd-upgrade=false>"
    assert f"<upgrade><node><phase><control-plane>{options}\n" in done.text
    assert done.text.splitlines()[-1] == "this control plane runs v1.37.3 without emulation"


def test_exit_code_0_with_an_unchanged_manifest_is_a_failure(node):
    node.must("touch /stays")
    done = node.act("rewrite-manifests", "v1.37.3", "none")
    assert done.code == 1
    assert f"Failed: {MANIFESTS}/kube-apiserver.yaml still has --emulated-version\n" in done.text


@pytest.mark.parametrize("action", ["rewrite-manifests", "upgrade-add-ons"])
def test_a_kubeadm_of_another_version_does_not_run(node, action):
    done = node.act(action, "v1.37.4", "none")
    assert done.code == 1
    assert "Failed: kubeadm on this node is v1.37.3, not v1.37.4\n" in done.text
    assert "<upgrade>" not in done.text


def test_add_ons_are_upgraded_afterwards(node):
    node.must("mkdir /etc/kubernetes/patches")
    done = node.act("upgrade-add-ons", "v1.37.3", "standard")
    assert done.code == 0, done.text
    assert "<upgrade><node><phase><addon><all><--patches></etc/kubernetes/patches>\n" in done.text


@pytest.mark.parametrize("pin", ["emulated=v1.36", "emulated=", "emulated=1.36,kube=1.35"])
def test_other_minors_are_refused(node, pin):
    assert node.act("kubeadm-node", "none", "none", pin).code == 2
    assert node.act("try-control-plane", "v1.37.3", pin).code == 2


# output of kube-apiserver v1.37.3 with an alpha API and an alpha gate enabled
ALPHA = """\
W1220 18:07:15.932628      47 api_enablement.go:126] alpha api enabled with emulated version 1.36 instead of the \
binary's version 1.37.3, this is unsupported, proceed at your own risk: api=resource.k8s.io/v1alpha3
W1220 18:07:25.745121      73 registry.go:440] component has alpha features enabled in emulated version, this is \
unsupported: features=[StorageVersionAPI]
"""


@pytest.mark.parametrize("log", [ALPHA, "I1220 18:07:24.288683 47 cidrallocator.go:211] stopping\n"])
def test_the_trial_names_alpha_features(node, log):
    node.write("/trial/kube-apiserver/log", log)
    libraries = "lib=/srv/lib; . $lib/action.sh; . $lib/trial-errors.sh"
    done = node.run(f"UPGRADE_CP_KEEP={KEEP}; trial_dir=/trial; version=v1.37.3; {libraries}; fail_if_alpha")
    assert ("resource.k8s.io/v1alpha3" in done.text) == (log is ALPHA)
    assert ("features=[StorageVersionAPI]" in done.text) == (log is ALPHA)
    assert (done.code == 0) == (log is not ALPHA)
