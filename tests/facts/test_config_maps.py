"""kubeadm's ConfigMaps as single settings: what kubeadm or this tool writes there is none."""

import re
from pathlib import Path

import pytest

from kubectl_upgrade.facts.kubeadm.config_maps import settings_of
from kubectl_upgrade.facts.kubeadm.kubeadm_config_edits import with_emulation, with_etcd_tag
from kubectl_upgrade.model.names import EMULATION_ANNOTATION
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.older_formats.marks import ETCD_TAG_ANNOTATION
from kubectl_upgrade.simulation.resources.objects import COREFILE, config_map

# from `kubeadm config print init-defaults --component-configs KubeProxyConfiguration,KubeletConfiguration`
DEFAULTS = Path(__file__).parents[1] / "data/kubeadm-defaults"
KEYS = {"kubeadm-config": "ClusterConfiguration", "kube-proxy": "config.conf", "kubelet-config": "kubelet"}
# as kubeadm 1.30 writes it, and what 1.31 makes of it
V1BETA3 = """\
apiServer:
  extraArgs:
    audit-log-path: /var/log/audit.log
    cloud-provider: ""
  timeoutForControlPlane: 4m0s
apiVersion: kubeadm.k8s.io/v1beta3
dns: {}
kubernetesVersion: v1.30.14
scheduler: {}
"""
V1BETA4 = """\
apiServer:
  extraArgs:
  - name: audit-log-path
    value: /var/log/audit.log
  - name: cloud-provider
    value: ""
apiVersion: kubeadm.k8s.io/v1beta4
caCertificateValidityPeriod: 87600h0m0s
certificateValidityPeriod: 8760h0m0s
dns: {}
encryptionAlgorithm: RSA-2048
kubernetesVersion: v1.31.14
proxy: {}
scheduler: {}
"""


def settings(name, text, **annotations):
    """The settings in a ConfigMap with this text."""
    found = config_map(name, {{**KEYS, "coredns": "Corefile"}[name]: text})
    found["metadata"]["annotations"] = annotations
    return settings_of(name, found)


def defaults(name, version):
    """What kubeadm of this version writes into a ConfigMap."""
    documents = (DEFAULTS / f"{version}.yaml").read_text().split("---\n")
    return documents[list(KEYS).index(name)]


@pytest.mark.parametrize("name", KEYS)
def test_defaults_of_two_versions_are_the_same_settings(name):
    old, new = (settings(name, defaults(name, version)) for version in ("v1.35.4", "v1.37.3"))
    assert old == new
    assert old


def test_another_version_of_kubeadms_format_is_the_same_settings():
    assert settings("kubeadm-config", V1BETA3) == settings("kubeadm-config", V1BETA4)
    assert settings("kubeadm-config", V1BETA4) == {
        "apiServer.extraArgs.audit-log-path": '"/var/log/audit.log"',
        "apiServer.extraArgs.cloud-provider": '""',
    }


VOLUME = "scheduler:\n  extraVolumes:\n  - {name: profiles, hostPath: /etc/profiles, mountPath: /profiles%s}\n"


@pytest.mark.parametrize(
    ("name", "typed", "rewritten", "edited"),
    [
        ("kubeadm-config", VOLUME % ", readOnly: false", VOLUME % "", VOLUME % ", readOnly: true"),
        ("kubeadm-config", VOLUME % ", pathType: ''", VOLUME % "", VOLUME % ", pathType: File"),
        (
            "kubeadm-config",
            "scheduler: {extraEnvs: [{name: NO_PROXY, value: ''}]}",
            "scheduler: {extraEnvs: [{name: NO_PROXY}]}",
            "scheduler: {extraEnvs: [{name: NO_PROXY, value: '0'}]}",
        ),
        ("kubeadm-config", "dns: {disabled: false}", "dns: {}", "dns: {disabled: true}"),
        (
            "kubeadm-config",
            "certificateValidityPeriod: 17520h",
            "certificateValidityPeriod: 17520h0m0s",
            "certificateValidityPeriod: 8760h",
        ),
        ("kubelet-config", "protectKernelDefaults: false", "{}", "protectKernelDefaults: true"),
        ("kubelet-config", "failSwapOn: false", "failSwapOn: false", "{}"),
    ],
)
def test_kubeadms_spelling_of_a_setting_is_no_change_but_an_edit_is(name, typed, rewritten, edited):
    assert settings(name, typed) == settings(name, rewritten)
    assert settings(name, typed) != settings(name, edited)


def test_endpoints_that_kubeadm_copies_are_no_setting():
    external = "etcd:\n  external:\n    endpoints: [https://192.0.2.5:2379]\n"
    copied = settings("kubeadm-config", f"{external}    httpEndpoints: [https://192.0.2.5:2379]\n")
    assert copied == settings("kubeadm-config", external)
    other = settings("kubeadm-config", f"{external}    httpEndpoints: [https://192.0.2.6:2379]\n")
    assert other.keys() - copied.keys() == {"etcd.external.httpEndpoints"}


def test_what_a_run_sets_for_a_while_is_no_setting():
    text = defaults("kubeadm-config", "v1.37.3")
    before = settings("kubeadm-config", text)
    emulating = with_emulation(text, "v1.36")
    assert settings("kubeadm-config", emulating, **{EMULATION_ANNOTATION: "0123abcd v1.36 2026-01-01"}) == before
    assert len(settings("kubeadm-config", emulating)) == len(before) + 3
    pinned = with_etcd_tag(text, "3.6.8-0")
    assert settings("kubeadm-config", pinned, **{ETCD_TAG_ANNOTATION: "0123abcd 3.6.8-0 none"}) == before
    assert settings("kubeadm-config", pinned) == {**before, "etcd.local.imageTag": '"3.6.8-0"'}


def test_a_corefile_is_split_into_its_statements():
    before = settings("coredns", COREFILE)
    assert before[".:53 forward"] == ". /etc/resolv.conf"
    assert before == settings("coredns", re.sub(r".* disable .*\n", "", COREFILE))
    after = settings("coredns", COREFILE + "example.org:53 { # ours\n    forward . 192.0.2.7\n}\n")
    assert after.items() - before.items() == {("example.org:53", ""), ("example.org:53 forward", ". 192.0.2.7")}


@pytest.mark.parametrize("text", ["a: &a [*a]", "a: [", "- a\n", ""])
def test_other_texts_are_unknown(text):
    assert isinstance(settings("kubelet-config", text), Unknown)
