"""Setting and removing etcd.local.imageTag preserves the rest of ClusterConfiguration."""

import pytest
import yaml

from kubectl_upgrade.facts.kubeadm.kubeadm_config_edits import with_etcd_tag

BY_KUBEADM = """\
apiServer:
  extraArgs:
  - name: audit-log-path
    value: "/var/log/audit: here # not there"
apiVersion: kubeadm.k8s.io/v1beta4
controlPlaneEndpoint: 10.0.0.1:6443
# a person's word
etcd:
  local:
    dataDir: /var/lib/etcd   # on its own disk
    extraArgs:
    - name: imageTag
      value: "none of ours"
imageRepository: registry.k8s.io
kind: ClusterConfiguration
kubernetesVersion: v1.33.9
dns: {imageTag: v1.12.0}
"""


@pytest.mark.parametrize("text", [BY_KUBEADM, BY_KUBEADM.replace("person's", "Ä\U0001f600")])
def test_adding_and_removing_the_tag_restores_the_text(text: str) -> None:
    with_tag = with_etcd_tag(text, "3.5.32-0")
    assert yaml.safe_load(with_tag)["etcd"]["local"]["imageTag"] == "3.5.32-0"
    assert len(with_tag) == len(text) + len("    imageTag: 3.5.32-0\n")
    assert with_etcd_tag(with_tag, "none") == text


@pytest.mark.parametrize("etcd", ["", "etcd: {}", "etcd: {local: {imageTag: '3.5.24-0'}}", "etcd:\n    local:"])
def test_any_valid_form_can_be_edited(etcd: str) -> None:
    changed = with_etcd_tag(f"kubernetesVersion: v1.33.9\n{etcd}\n", "3.5.32-0")
    assert yaml.safe_load(changed) == {"kubernetesVersion": "v1.33.9", "etcd": {"local": {"imageTag": "3.5.32-0"}}}


def test_a_tag_that_looks_like_a_number_is_quoted() -> None:
    assert yaml.safe_load(with_etcd_tag(BY_KUBEADM, "3.5"))["etcd"]["local"]["imageTag"] == "3.5"


@pytest.mark.parametrize(
    "etcd",
    [
        "etcd:\n  external:\n    endpoints: [https://10.0.0.5:2379]",
        "etcd:\n  local: &a\n    dataDir: /var/lib/etcd\nother: *a",
        "etcd: [local]",
    ],
)
def test_unusual_yaml_is_refused(etcd: str) -> None:
    text = f"kubernetesVersion: v1.33.9\n{etcd}\n"
    with pytest.raises(ValueError, match=r"etcd is|alias"):
        with_etcd_tag(text, "3.5.32-0")
