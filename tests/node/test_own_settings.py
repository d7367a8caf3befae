"""Local settings of a node's kubelet, and files that differ from kubeadm-config."""

import pytest

from kubectl_upgrade.facts.hosts.kubeadm import configured_paths_question
from kubectl_upgrade.facts.kubeadm.cluster_configuration import kubeadm_config
from kubectl_upgrade.model.host.configuration import ConfiguredPaths, Difference, KubeletSettings
from kubectl_upgrade.model.unknown import Unknown
from tests.support.node.etcd_member import MANIFEST
from tests.support.node.machine import KEEP
from tests.support.output import lines_with

CONFIG = "/var/lib/kubelet/config.yaml"
MOVED = MANIFEST.replace("    - --listen", "    - --data-dir=/var/lib/etcd\n    - --listen").replace(
    "      path: /var/lib/etcd\n", "      path: /data/etcd\n      type: DirectoryOrCreate\n"
)
EXTERNAL = """\
apiVersion: kubeadm.k8s.io/v1beta4
etcd: {external: {caFile: /etc/ssl/ca.pem, certFile: /etc/ssl/node-cp1.pem}}
kubernetesVersion: v1.34.4
"""


# writes what kubelet-config says, and then the patches
KUBEADM = """\
#!/bin/sh
[ "$*" = "upgrade node phase kubelet-config --dry-run --patches /etc/kubernetes/patches" ] || exit 9
printf 'kind: K\\nsyncFrequency: 0s\\n' >"$KUBEADM_UPGRADE_DRYRUN_DIR/config.yaml"
cat /etc/kubernetes/patches/kubeletconfiguration* >>"$KUBEADM_UPGRADE_DRYRUN_DIR/config.yaml"
"""


def test_settings_of_a_kubelet_are_read(bare):
    assert isinstance(bare.fact("kubelet-settings"), Unknown)
    bare.write(CONFIG, "kind: K\nmaxPods: 200\nsyncFrequency: 0s\nserializeImagePulls: false\nevictionHard: {a: b}\n")
    bare.must(f"touch -d @1790000000 {CONFIG}")
    bare.write(
        "/var/lib/kubelet/kubeadm-flags.env",
        'KUBELET_KUBEADM_ARGS="--container-runtime-endpoint=unix:///run/crio/crio.sock"\n',
    )
    bare.write("/etc/kubernetes/patches/kubeletconfiguration+merge.yaml", "evictionHard: {a: b}\nmaxPods: 110\n")
    bare.program("kubeadm", KUBEADM)
    by = "file modified 2026-09-21"
    assert bare.fact("kubelet-settings") == KubeletSettings(
        differences=(
            Difference(what="kubelet/maxPods", now="200", later="110", by=by),
            Difference(what="kubelet/serializeImagePulls", now="false", later=None, by=by),
        ),
        changed=1_790_000_000,
        patched=("kubelet/evictionHard", "kubelet/maxPods"),
        shrinking=("maxPods",),
        runtime="unix:///run/crio/crio.sock",
    )
    bare.must("touch -d @1780000000 /etc/kubernetes/patches/*")
    assert bare.fact("kubelet-settings").patched == ()
    bare.program("kubeadm", "#!/bin/sh\necho error: no cluster\nexit 1\n")
    found = bare.fact("kubelet-settings")
    assert isinstance(found.differences, Unknown)
    assert lines_with(found.differences.reason, "kubeadm", "error: no cluster")


def test_fields_of_a_kubelet_are_kept(bare):
    """kubeadm gets them as a patch. One that the file does not have is taken away."""
    bare.write(CONFIG, "kind: K\nevictionHard:\n  a: b\nclusterDNS:\n- 10.0.0.1\nmaxPods: 200\n")
    done = bare.act("keep-settings", "kubelet/evictionHard", "kubelet/clusterDNS", "kubelet/resolvConf")
    assert (done.code, done.text.splitlines()[-1].partition(":")[0]) == (0, "recorded")
    assert bare.file(f"{KEEP}/kept-kubelet.yaml").read_text() == (
        'evictionHard: {"a": "b"}\nclusterDNS: ["10.0.0.1"]\nresolvConf: null\n'
    )


@pytest.mark.parametrize("own", [(), ("etcd0+json.yaml", "old/etcd0+json.yaml")])
def test_fields_to_keep_join_the_patches_of_a_node(bare, own):
    """Its directory may be empty, or have subdirectories."""
    bare.must("mkdir -p /etc/kubernetes/patches")
    for name in own:
        bare.write(f"/etc/kubernetes/patches/{name}", "[]\n")
    bare.write(f"{KEEP}/kept-kubelet.yaml", "maxPods: 200\n")
    found = bare.must(
        f"UPGRADE_CP_KEEP={KEEP} lib=/srv/lib; . $lib/action.sh; . $lib/kept-settings.sh; "
        "find_patches standard >/dev/null; cd $all_patches; find . -type f"
    )
    assert sorted(found.split()) == sorted(
        ["./zz-kept/kubeletconfiguration+merge.yaml", *(f"./{name}" for name in own)]
    )


def test_another_data_folder_of_etcd_is_reported(bare):
    """A link to the other folder is accepted."""
    bare.must("rm -rf /data /var/lib/etcd && mkdir -p /data/etcd /var/lib/etcd")
    bare.write("/etc/kubernetes/manifests/etcd.yaml", MOVED)
    assert bare.fact("configured-paths", "etcd-data=/var/lib/etcd") == ConfiguredPaths(
        etcd_data="/data/etcd", missing=()
    )
    assert not bare.fact("configured-paths", "etcd-data=/data/etcd").etcd_data
    bare.must("rmdir /var/lib/etcd && ln -s /data/etcd /var/lib/etcd")
    assert not bare.fact("configured-paths", "etcd-data=/var/lib/etcd").etcd_data


def test_a_certificate_of_another_control_plane_is_missing(bare):
    bare.write("/etc/ssl/ca.pem", "")
    (question,) = configured_paths_question(kubeadm_config({"data": {"ClusterConfiguration": EXTERNAL}}))
    found = bare.fact(*question.split(" "))
    assert found == ConfiguredPaths(etcd_data="", missing=("/etc/ssl/node-cp1.pem",))


@pytest.mark.parametrize(
    ("lines", "field"),
    [
        ("  serviceAccountName: vip\n", "serviceAccountName"),
        ('  volumes: [{"name": "x", "configMap": {"name": "x"}}]\n', "configMap"),
        ("  - envFrom:\n    - secretRef:\n        name: x\n", "secretRef"),
        ('  serviceAccountName: ""\n  # configMap:\n  - resources: {limits: {ephemeral-storage: 1Gi}}\n', None),
        ("  volumes:\n  - hostPath:\n      path: /etc/kubernetes/admin.conf\n    name: secret\n", None),
    ],
)
def test_static_pods_that_refer_to_api_objects_are_found(bare, lines, field):
    bare.write("/etc/kubernetes/manifests/my vip.yaml", f"metadata:\n  name: vip\nspec:\n{lines}")
    assert bare.fact("manifests").refers == ({"my vip.yaml": field} if field else {})
