"""Manual edits of manifests survive an upgrade, with the real kubeadm of each release that the lab has built."""

import json
from dataclasses import replace

import pytest
import yaml

from kubectl_upgrade.checks.configuration.manifest_edits import kept_manifest_edits
from kubectl_upgrade.checks.etcd.stored_data import storage_settings
from kubectl_upgrade.facts.kubeadm.cluster_configuration import kubeadm_config
from kubectl_upgrade.model.host.configuration import Rendered
from kubectl_upgrade.model.versions import Version
from tests.support.checks import with_host
from tests.support.node.kubeadm_versions import for_version, install_kubeadm
from tests.support.node.machine import KEEP
from tests.support.node.rendered import CONFIGURATION, CURL, INIT, MANIFESTS, VERSION, configure
from tests.support.sample_facts import sample_facts

HOPS = [("v1.29.4", "v1.30.3"), ("v1.31.4", "v1.32.3"), ("v1.33.4", "v1.34.3"), (VERSION, "v1.37.3")]
MANAGER = "kube-controller-manager"
LONG = "--requestheader-allowed-names=" + "front-proxy-client, " * 6 + "last"
SIDECAR = {"name": "kms", "image": "example.org/kms:1", "command": ["sh", "-c", "a\n\n  b\n"], "resources": {}}
WRITE = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; kubeadm=kubeadm; . $lib/action.sh; include node-copy; write_manifests"
# Instead of upgrading, it writes the manifests with the patches that it was given.
UPGRADING = """\
#!/bin/sh
[ "$1 $2" = "upgrade node" ] || exec /opt/kubeadm/usr/bin/kubeadm "$@"
sed "s,^nodeRegistration.*,&\\npatches: {directory: $4}," /init >/patched
exec /opt/kubeadm/usr/bin/kubeadm init phase control-plane all --config /patched
"""


def control_plane(machine, version):
    install_kubeadm(machine, version)
    machine.must("rm -rf /etc/kubernetes; ln -sf /opt/kubeadm/usr/bin/kubeadm /usr/local/bin/kubeadm")
    machine.program("curl", CURL)
    machine.program("systemctl", "#!/bin/sh\n[ ! -e /environment ] || cat /environment\n")
    machine.write("/init", for_version(INIT, version))
    configure(machine, for_version(CONFIGURATION, version))
    machine.must("for phase in 'control-plane all' 'etcd local'; do kubeadm init phase $phase --config /init; done")
    return machine


def pod_in(machine, path):
    return yaml.safe_load(machine.file(path).read_text())


def edit(machine):
    """Edit the controller manager's manifest in every way, and save it as JSON."""
    pod = pod_in(machine, f"{MANIFESTS}/{MANAGER}.yaml")
    container = pod["spec"]["containers"][0]
    container["command"].remove("--bind-address=127.0.0.1")
    container["command"].remove("--leader-elect=true")
    container["command"].remove("--requestheader-client-ca-file=/etc/kubernetes/pki/front-proxy-ca.crt")
    container["command"] += ["--bind-address", "192.0.2.9", "--leader-elect=false", LONG]
    container["args"] = ["-v=4"]
    container["env"] = [{"name": "SSL_CERT_FILE", "value": "/etc/ssl/certs/ca-certificates.crt"}]
    container["resources"] = {"limits": {"memory": "1Gi"}}
    container["volumeMounts"].append({"name": "cloud", "mountPath": "/etc/cloud"})
    (certificates,) = (volume for volume in pod["spec"]["volumes"] if volume["name"] == "ca-certs")
    certificates["hostPath"]["path"] = "/etc/own/certs"
    pod["spec"]["volumes"].append({"name": "cloud", "hostPath": {"path": "/etc/cloud"}})
    pod["spec"]["containers"].insert(0, SIDECAR)
    pod["spec"]["hostAliases"] = [{"ip": "192.0.2.7", "hostnames": ["cloud"]}]
    pod["metadata"]["annotations"] = {"example.org/note": "two\nlines\n"}
    machine.write(f"{MANIFESTS}/{MANAGER}.yaml", json.dumps(pod))


def differences(machine):
    found = machine.fact("rendered")
    assert isinstance(found, Rendered), found
    assert not found.skipped
    return found


def edits_in(machine, target):
    facts = with_host(sample_facts(), "cp1", rendered=differences(machine))
    return kept_manifest_edits(facts, Version.parse(target))["cp1"]


@pytest.mark.parametrize(("version", "target"), HOPS)
def test_edits_are_named_and_the_next_kubeadm_keeps_them(bare, version, target):
    machine = control_plane(bare, version)
    edit(machine)
    before = differences(machine)
    names = edits_in(machine, target)
    assert sorted(name.removeprefix(f"{MANAGER}/") for name in names) == [
        "--bind-address",
        "--leader-elect",
        "--requestheader-allowed-names",
        "--requestheader-client-ca-file",
        "--v",
        "annotation:example.org/note",
        "container:kms",
        "env:SSL_CERT_FILE",
        "hostAliases",
        "mount:/etc/cloud",
        "resources",
        "volume:ca-certs",
        "volume:cloud",
    ]
    done = machine.act("keep-settings", *names)
    assert done.code == 0, done.text
    install_kubeadm(machine, target)
    machine.must(f"{WRITE} {target} /new && cp /new/* {MANIFESTS}/")
    assert pod_in(machine, f"/new/{MANAGER}.yaml")["spec"]["containers"][0]["image"].endswith(target)
    # the new manifests differ from the new kubeadm's in the same settings, with the same values
    assert differences(machine).digests == before.digests
    assert edits_in(machine, target) == names


def test_a_manifest_with_document_markers_and_an_alias_keeps_its_edits(bare):
    machine = control_plane(bare, VERSION)
    file = f"{MANIFESTS}/{MANAGER}.yaml"
    pod = pod_in(machine, file)
    pod["metadata"]["annotations"] = pod["metadata"]["labels"]
    machine.write(file, f"%YAML 1.1\n# managed by Ansible\n--- # controllers\n{yaml.safe_dump(pod)}---\n")
    names = edits_in(machine, VERSION)
    assert sorted(names) == [f"{MANAGER}/annotation:component", f"{MANAGER}/annotation:tier"]
    done = machine.act("keep-settings", *names)
    assert done.code == 0, done.text
    machine.must(f"{WRITE} {VERSION} /new")
    assert pod_in(machine, f"/new/{MANAGER}.yaml")["metadata"] == pod["metadata"]


def test_kubeadm_upgrade_gets_the_same_edits_and_the_nodes_patches(bare):
    machine = control_plane(bare, VERSION)
    edit(machine)
    machine.write(f"/etc/kubernetes/patches/{MANAGER}9.yaml", "metadata: {labels: {patched: here}}\n")
    assert machine.act("keep-settings", f"{MANAGER}/--bind-address", f"{MANAGER}/env:SSL_CERT_FILE").code == 0
    machine.must(f"{WRITE} {VERSION} /new; rm /usr/local/bin/kubeadm {MANIFESTS}/etcd.yaml")
    machine.program("kubeadm", UPGRADING)
    done = machine.act("kubeadm-node", "standard", "none")
    assert done.code == 0, done.text
    written = machine.file(f"{MANIFESTS}/{MANAGER}.yaml").read_text()
    assert written == machine.file(f"/new/{MANAGER}.yaml").read_text()
    assert all(text in written for text in ("SSL_CERT_FILE", "- 192.0.2.9", "patched: here"))
    assert "hostAliases" not in written, "the plan does not name it"


def test_the_targets_kubeadm_names_edits_if_it_is_installed_already(bare):
    """Only additions are kept then, and not the flags of etcd that kubeadm itself has dropped."""
    machine = control_plane(bare, "v1.33.4")
    edit(machine)
    install_kubeadm(machine, "v1.34.3")
    names = edits_in(machine, "v1.34.3")
    assert {f"{MANAGER}/env:SSL_CERT_FILE", f"{MANAGER}/--v"} <= set(names)
    assert not [name for name in names if name.startswith("etcd/") or "Probe" in name]
    assert "volume ca-certs" in {one.what for one in differences(machine).differences[MANAGER]}


@pytest.mark.parametrize(
    "setting", ["etcd/image", "etcd/command", "kube-scheduler/--emulated-version", "kube-vip/--v", "etcd/../x"]
)
def test_other_settings_are_refused(bare, setting):
    assert bare.act("keep-settings", setting).code == 2


def test_encryption_and_a_replaced_flag_reach_the_new_api_server_as_they_are(bare):
    version, target, file = "v1.33.4", Version.parse("v1.34.3"), f"{MANIFESTS}/kube-apiserver.yaml"
    machine = control_plane(bare, version)
    configuration = yaml.safe_load(for_version(CONFIGURATION, version))
    configuration["apiServer"]["extraArgs"].append({"name": "oidc-client-id", "value": "cluster"})
    text = yaml.safe_dump(configuration)
    configure(machine, text)
    flags = {"--authentication-config=/keys/login.yaml", "--encryption-provider-config=/keys/encryption.yaml"}
    pod = pod_in(machine, file)
    pod["spec"]["containers"][0]["command"] += sorted(flags)
    pod["spec"]["containers"][0]["volumeMounts"].append({"name": "keys", "mountPath": "/keys"})
    pod["spec"]["volumes"].append({"name": "keys", "hostPath": {"path": "/etc/keys"}})
    machine.write(file, json.dumps(pod))
    facts = replace(sample_facts(), kubeadm_config=kubeadm_config({"data": {"ClusterConfiguration": text}}))
    facts = with_host(facts, "cp1", rendered=differences(machine))
    assert "kube-apiserver/volume:keys" in storage_settings(facts, target)["cp1"]

    assert machine.act("keep-settings", *kept_manifest_edits(facts, target)["cp1"]).code == 0
    install_kubeadm(machine, str(target))
    machine.must(f"{WRITE} {target} /new")
    written = machine.file("/new/kube-apiserver.yaml").read_text()
    assert all(part in written for part in (*flags, "mountPath: /keys", "path: /etc/keys"))
    assert "--oidc-" not in written


@pytest.mark.parametrize(
    ("words", "left"),
    [
        (
            ["--feature-gates=ElasticIndexedJob=true, ContextualLogging=false"],
            ["--feature-gates=ContextualLogging=false"],
        ),
        (["--feature-gates", "kube:ElasticIndexedJob=1"], []),
        (["--feature-gates", "ElasticIndexedJob=false"], ["--feature-gates", "ElasticIndexedJob=false"]),
    ],
)
def test_a_kept_flag_loses_only_the_dropped_feature_gates(bare, words, left):
    machine = control_plane(bare, "v1.33.4")
    pod = pod_in(machine, f"{MANIFESTS}/{MANAGER}.yaml")
    pod["spec"]["containers"][0]["command"] += [*words, "--v=4"]
    machine.write(f"{MANIFESTS}/{MANAGER}.yaml", json.dumps(pod))
    done = machine.act("keep-settings", f"{MANAGER}/--feature-gates", f"{MANAGER}/--v", "drop=ElasticIndexedJob=true")
    assert done.code == 0, done.text
    install_kubeadm(machine, "v1.34.3")
    machine.must(f"{WRITE} v1.34.3 /new")
    command = pod_in(machine, f"/new/{MANAGER}.yaml")["spec"]["containers"][0]["command"]
    assert [word for word in command if "gates" in word or "Elastic" in word or word == "--v=4"] == [*left, "--v=4"]
