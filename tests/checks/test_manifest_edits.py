"""Which manual edits of static pod manifests a plan keeps."""

from dataclasses import replace

import pytest

from kubectl_upgrade.checks.configuration.manifest_edits import kept_manifest_edits
from kubectl_upgrade.checks.etcd.stored_data import storage_settings
from kubectl_upgrade.facts.kubeadm.cluster_configuration import kubeadm_config
from kubectl_upgrade.model.host.configuration import Difference, Rendered, component_flags
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from tests.support import golden
from tests.support.checks import findings_of, results_of, with_host
from tests.support.sample_facts import sample_facts

CHECK = "manifests-as-rendered"
RUNNING, TARGET = Version.parse("v1.36.3"), Version.parse("v1.37.3")
CONFIGURATION = """\
kubernetesVersion: v1.36.3
apiServer:
  extraArgs: [{name: audit-log-maxage, value: "30"}]
  extraEnvs: [{name: TZ, value: UTC}]
  extraVolumes: [{name: audit, hostPath: /var/log, mountPath: /audit}]
etcd: {local: {extraArgs: [{name: corrupt-check-time, value: 1h}]}}
"""


def added(what, now="1"):
    return Difference(what=what, now=now, later=None)


def changed(what):
    return Difference(what=what, now="1", later="2")


def removed(what):
    return Difference(what=what, now=None, later="2")


def facts_with(*differences, component="kube-apiserver", **rendered):
    words = [(one.what, one.now) for one in differences if one.what.startswith("--") and one.now]
    flags = component_flags(component, f"/etc/kubernetes/manifests/{component}.yaml", words)
    found = Rendered(kubeadm=RUNNING, cluster=RUNNING, manifests=RUNNING, differences={component: differences})
    config = kubeadm_config({"data": {"ClusterConfiguration": CONFIGURATION}})
    facts = replace(sample_facts(version=str(RUNNING)), kubeadm_config=config)
    return with_host(facts, "cp1", rendered=replace(found, **rendered), flags=(flags,))


def kept(facts, target=TARGET):
    return [name.partition("/")[2] for name in kept_manifest_edits(facts, target)["cp1"]]


def test_added_changed_and_removed_settings_are_kept():
    facts = facts_with(added("env SSL_CERT_FILE"), changed("volume ca-certs"), removed("--allow-privileged"))
    assert kept(facts) == ["env:SSL_CERT_FILE", "volume:ca-certs", "--allow-privileged"]
    (finding,) = findings_of(facts, CHECK, TARGET)
    assert (finding.level.value, finding.node) == ("info", "cp1")


@pytest.mark.parametrize(
    "difference",
    [
        Difference(what="image", now="k8s/kube-apiserver:v1", later="k8s/kube-apiserver:v2"),
        removed("env TZ"),
        removed("volume audit"),
        removed("mount /audit"),
        added("--cloud-provider"),
        added("--feature-gates", "SidecarContainers=false"),
        added("--feature-gates", "HostnameOverride=false"),
        added("--enable-admission-plugins", "JobValidation"),
    ],
    ids=lambda one: one.what,
)
def test_what_is_not_kept_is_a_warning(difference):
    facts = facts_with(difference, added("--v"))
    assert kept(facts) == ["--v"]
    assert [one.level.value for one in findings_of(facts, CHECK, TARGET)] == ["info", "warn"]


@pytest.mark.parametrize(
    "difference",
    [changed("image"), changed("--audit-log-maxage"), added("mount /with space&more")],
    ids=lambda one: one.what,
)
def test_a_value_that_cannot_be_kept_blocks(difference):
    facts = facts_with(difference, added("--v"))
    assert kept(facts) == ["--v"]
    _, blocker = findings_of(facts, CHECK, TARGET)
    assert (blocker.level.value, blocker.losses) == (
        "blocker",
        (f"cp1: kube-apiserver/{difference.what.replace(' ', ':')}",),
    )


@pytest.mark.parametrize(
    ("component", "differences", "places"),
    [
        ("kube-apiserver", (added("--v"), added("volume extra")), ["kubeadm-config"]),
        ("kube-apiserver", (changed("startupProbe"),), ["--patches"]),
        ("kube-apiserver", (removed("--allow-privileged"),), ["--patches"]),
        ("etcd", (added("env TZ"), added("volume extra")), ["--patches", "kubeadm-config"]),
    ],
)
def test_kubeadm_config_is_only_advised_for_settings_that_it_has(component, differences, places):
    (finding,) = findings_of(facts_with(*differences, component=component), CHECK, TARGET)
    assert [place for place in ("--patches", "kubeadm-config") if place in finding.fix] == places


def test_a_mount_is_shown_with_its_whole_path():
    (finding,) = findings_of(facts_with(added("mount /etc/ssl/certs")), CHECK, TARGET)
    assert finding.diff == ("- mount /etc/ssl/certs: 1",)


def test_a_flag_is_not_kept_beside_its_successor():
    """An aborted run has replaced it in kubeadm-config, and etcd 3.6 refuses the two together."""
    old = (added("--experimental-corrupt-check-time"), added("--experimental-memory-mlock"))
    assert kept(facts_with(*old, component="etcd"), Version.parse("v1.36.4")) == ["--experimental-memory-mlock"]


@pytest.mark.parametrize("unsure", [{"newer_patches": ("kube-apiserver",)}, {"kubeadm": TARGET}])
def test_only_additions_are_kept_where_kubeadm_may_want_the_change(unsure):
    facts = facts_with(added("--v"), changed("livenessProbe"), **unsure)
    assert kept(facts) == ["--v"]
    assert findings_of(facts, CHECK, TARGET)[1].diff == ("- livenessProbe: 1", "+ livenessProbe: 2")


def test_flags_of_a_wrapped_command_are_not_kept():
    assert kept(facts_with(changed("command"), removed("--secure-port"), added("env A"))) == ["env:A"]


def test_manifests_that_cannot_be_compared_block():
    facts = with_host(facts_with(skipped="no such version"), "cp2", rendered=Unknown("no such version"))
    (found,) = results_of(facts, CHECK, TARGET)
    golden.check(found, "blocker", "cp1", "cp2")
    assert found.endswith("no such version")


def configuring(facts, flag, component="kube-apiserver"):
    given = (component_flags(component, "kubeadm-config", [(flag, "2")]),)
    return replace(facts, kubeadm_config=replace(facts.kubeadm_config, given=given))


REPLACEMENTS = pytest.mark.parametrize(
    ("component", "old", "new"),
    [
        ("kube-apiserver", "--oidc-issuer-url", "--authentication-config"),
        ("kube-apiserver", "--authorization-mode", "--authorization-config"),
        ("kube-apiserver", "--service-account-key-file", "--service-account-signing-endpoint"),
        ("etcd", "--experimental-corrupt-check-time", "--corrupt-check-time"),
    ],
)


@REPLACEMENTS
def test_a_flag_that_was_replaced_by_hand_stays_removed(component, old, new):
    for state in ({"newer_patches": (component,)}, {"kubeadm": TARGET}, {}):
        facts = configuring(facts_with(added(new), removed(old), component=component, **state), old, component)
        assert kept(facts) == [new, old]
    golden.check(results_of(facts, CHECK, TARGET)[0], "warn", old, new)


@REPLACEMENTS
def test_a_flag_that_kubeadm_config_replaces_is_not_kept(component, old, new):
    assert kept(configuring(facts_with(added(old), removed(new), component=component), new, component), RUNNING) == []


def test_a_feature_gate_replaces_only_its_own_flag():
    old = "--experimental-compact-hash-check-enabled"
    for gate, expected in {"CompactHashCheck": [old], "LeaseCheckpoint": []}.items():
        facts = facts_with(added("--feature-gates", f"{gate}=true"), removed(old), component="etcd")
        assert kept(configuring(facts, old, "etcd")) == ["--feature-gates", *expected]


def test_anonymous_requests_are_not_enabled_on_a_guess():
    facts = facts_with(added("--anonymous-auth", "false"), removed("--authentication-config"))
    facts = configuring(facts, "--authentication-config")
    assert kept(facts) == ["--anonymous-auth"]
    golden.check(findings_of(facts, CHECK, TARGET)[1].fix, "--anonymous-auth", "--authentication-config")


def test_encryption_counts_as_kept_only_with_all_that_it_may_need():
    flag = added("--encryption-provider-config")
    facts = facts_with(flag, added("--v"), added("volume keys"), added("mount /keys"), added("container kms"))
    names = [name.partition("/")[2] for name in storage_settings(facts, TARGET)["cp1"]]
    assert names == [flag.what, "container:kms", "mount:/keys", "volume:keys"]
    assert not storage_settings(facts_with(flag, added("mount /with space&more")), TARGET)
    assert not storage_settings(configuring(facts_with(changed(flag.what)), flag.what), TARGET)
    assert not storage_settings(with_host(facts, "cp1", rendered=Unknown("no answer")), TARGET)
