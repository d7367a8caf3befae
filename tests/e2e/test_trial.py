"""`plan --trial` finds settings with which the new version would not start, before anything changes."""

import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import pytest

from tests.e2e.support.actions import FENCE, act, config_map, one_control_plane, try_control_plane
from tests.e2e.support.operator import TO
from tests.lab import host, machine
from tests.lab.disasters import ETCDCTL

pytestmark = pytest.mark.before_release
SCENARIO = {
    "proves": "A trial finds settings and images with which the new version would not start.",
    "nodes": ["1+0"],
    "versions": "v1.36 to v1.37",
}

PATCHES = "/etc/kubernetes/patches"
# everything on a node that an upgrade would change
STATE = (
    "cd / && find etc/kubernetes var/lib/kubelet/config.yaml var/lib/kubelet/kubeadm-flags.env -type f "
    "-exec sha256sum {} + | sort; ls etc/kubernetes; ctr --namespace k8s.io snapshots ls | grep -c ^upgrade-cp-; "
    "mount | grep -v ' /run/containerd\\|kubelet/pods' | sort; "
    # loop devices belong to the machine, on which another lab may run a trial too
    f"losetup --list | grep -c {FENCE.run}/private-disk; ip netns; pgrep -c kube-apiserver; pgrep -c etcd"
)


@pytest.fixture(scope="module")
def lab():
    with one_control_plane("the trial of a new control plane") as cluster:
        yield cluster


@contextmanager
def files(lab, texts):
    """Create files on cp1, and remove them afterwards."""
    for path, text in texts.items():
        lab.run("cp1", f"mkdir -p $(dirname {path}) && cat >{path} <<'END'\n{text}\nEND\n")
    try:
        yield
    finally:
        lab.run("cp1", f"rm -f {' '.join(texts) or '/nothing'}")


def flag(component: str, name: str, value: str, *volumes: str) -> Any:
    """A change to kubeadm-config: a flag of a component, and files that it can read."""

    def change(config):
        place = config["etcd"]["local"] if component == "etcd" else config.setdefault(component, {})
        place["extraArgs"] = [{"name": name, "value": value}]
        if volumes:
            place["extraVolumes"] = [
                {"name": f"own-{number}", "hostPath": path, "mountPath": path, "pathType": "File", "readOnly": True}
                for number, path in enumerate(volumes)
            ]

    return change


def same(config: Any) -> None:
    """Changes nothing."""
    del config


AUDIT, ENCRYPTION, SCHEDULER = "/etc/kubernetes/audit.yaml", "/etc/kubernetes/enc.yaml", "/etc/kubernetes/sched.yaml"
# by fault: the change to kubeadm-config, files on the node, and words of the expected message
CONTROL_PLANE = {
    "a gate that the API server locks": (
        flag("apiServer", "feature-gates", "DynamicResourceAllocation=false"),
        {},
        ("kube-apiserver", "feature is locked to true", "correct --feature-gates in kubeadm-config"),
    ),
    "a gate that the controller manager locks": (
        flag("controllerManager", "feature-gates", "DynamicResourceAllocation=false"),
        {},
        ("kube-controller-manager", "feature is locked to true", "correct --feature-gates in kubeadm-config"),
    ),
    "a gate that the scheduler locks": (
        flag("scheduler", "feature-gates", "DynamicResourceAllocation=false"),
        {},
        ("kube-scheduler", "feature is locked to true", "correct --feature-gates in kubeadm-config"),
    ),
    "an API version that is gone": (
        flag("apiServer", "runtime-config", "scheduling.k8s.io/v1alpha2=true"),
        {},
        ("kube-apiserver", "scheduling.k8s.io/v1alpha2", "correct --runtime-config in kubeadm-config"),
    ),
    "an admission plugin that is gone": (
        flag("apiServer", "enable-admission-plugins", "NodeRestriction,PodGroupWorkloadExists"),
        {},
        ("kube-apiserver", "PodGroupWorkloadExists", "correct --enable-admission-plugins in kubeadm-config"),
    ),
    "an audit policy that is refused": (
        flag("apiServer", "audit-policy-file", AUDIT, AUDIT),
        {AUDIT: "apiVersion: audit.k8s.io/v1beta1\nkind: Policy\nrules: [{level: Metadata}]"},
        ("kube-apiserver", f"correct {AUDIT}, which --audit-policy-file names"),
    ),
    "an encryption configuration that is refused": (
        flag("apiServer", "encryption-provider-config", ENCRYPTION, ENCRYPTION),
        {
            ENCRYPTION: (
                "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n"
                "resources: [{resources: [secrets]}]"
            )
        },
        ("kube-apiserver", "providers", f"correct that in kubeadm-config, {ENCRYPTION} or {PATCHES}"),
    ),
    "a scheduler's configuration of an old version": (
        flag("scheduler", "config", SCHEDULER, SCHEDULER),
        {SCHEDULER: "apiVersion: kubescheduler.config.k8s.io/v1beta3\nkind: KubeSchedulerConfiguration"},
        ("kube-scheduler", "kubescheduler.config.k8s.io/v1beta3", f"correct {SCHEDULER}, which --config names"),
    ),
    "a flag of etcd that is gone": (
        flag("etcd", "experimental-initial-corrupt-check", "true"),
        {},
        ("etcd 3.7.0 does", "experimental-initial-corrupt-check", "in kubeadm-config"),
    ),
    "a removed flag in a patch": (
        same,
        {
            f"{PATCHES}/kube-controller-manager0+json.yaml": (
                '- {op: add, path: /spec/containers/0/command/-, value: "--concurrent-service-syncs=2"}'
            )
        },
        ("kube-controller-manager", "concurrent-service-syncs", f"{PATCHES}/kube-controller-manager0+json.yaml"),
    ),
    "a file that no longer is there": (
        flag("apiServer", "audit-policy-file", AUDIT, AUDIT),
        {},
        ("kube-apiserver", AUDIT, "is not on this node"),
    ),
    "invalid sizes of the watch cache": (
        flag("apiServer", "watch-cache-sizes", "pods=100"),
        {},
        ("kube-apiserver", "pods=100"),
    ),
    "a value that no release knows": (
        flag("apiServer", "authorization-mode", "Node,RBAC,Magic"),
        {},
        ("kube-apiserver", "Magic", "correct --authorization-mode in kubeadm-config"),
    ),
}


def test_a_healthy_control_plane_starts(lab):
    before = lab.run("cp1", STATE).out
    code, told = try_control_plane(lab)
    assert (code, "Tried: etcd, API server, controller manager and scheduler" in told) == (0, True), told
    assert lab.run("cp1", STATE).out == before
    code, told = act(lab, "try-control-plane", TO)
    assert (code, "Tried: the same settings passed on " in told) == (0, True), told


def test_a_control_plane_that_behaves_as_the_minor_before_starts(lab):
    code, told = try_control_plane(lab, "emulated=1.36")
    assert (code, f"scheduler of {TO}, behaving as v1.36, start" in told) == (0, True), told


def storage(lab, *words):
    """Work on the images that CRI-O would have on cp1. Returns the first line of output: the id of what was made."""
    graph = machine.folder(lab.place, lab.spec.node("cp1")) / "kubelet/images"
    command = ["containers-storage", "--storage-driver", "overlay", "--graph", graph, "--run", graph / "run"]
    return host.run([*command, *words]).out.partition("\n")[0]


def test_images_of_cri_o_are_tried(lab):
    """The kubelet itself goes on with containerd."""
    components = (f"kube-{name}-{TO}" for name in ("apiserver", "controller-manager", "scheduler"))
    for image in ("etcd-3.7.0-0", *components):
        name, tag = re.split(r"-(?=v?[0-9])", image, maxsplit=1)
        layer = storage(lab, "create-layer")
        built = max(lab.place.cache.glob(f"image-{image}-*/layer"), key=lambda file: file.stat().st_mtime)
        storage(lab, "applydiff", "--file", built, layer)
        storage(lab, "create-image", "--name", f"registry.k8s.io/{name}:{tag}", layer)
    flags = "/var/lib/kubelet/kubeadm-flags.env"
    endpoint = "--container-runtime-endpoint=unix:///run/crio/crio.sock"
    lab.run("cp1", f"cp {flags} /root && sed -i 's,\"$, {endpoint}\",' {flags} && grep -q crio {flags}")
    try:
        with files(lab, {"/etc/containers/storage.conf": '[storage]\ngraphroot = "/var/lib/kubelet/images"'}):
            code, told = try_control_plane(lab)
    finally:
        lab.run("cp1", f"cp /root/kubeadm-flags.env {flags}")
    assert (code, "Tried: etcd, API server" in told) == (0, True), told


@pytest.mark.parametrize(
    ("change", "said"),
    [
        (flag("apiServer", "feature-gates", "StorageVersionAPI=true"), "features=[StorageVersionAPI]"),
        (flag("apiServer", "runtime-config", "resource.k8s.io/v1alpha3=true"), "api=resource.k8s.io/v1alpha3"),
    ],
)
def test_alpha_features_do_not_go_together_with_that(lab, change, said):
    with config_map(lab, "kubeadm-config", "ClusterConfiguration", change):
        code, told = try_control_plane(lab, "emulated=1.36")
    assert (code, "could not be rolled back safely" in told, said in told) == (1, True, True), told


@pytest.mark.parametrize("fault", CONTROL_PLANE)
def test_a_setting_that_breaks_the_control_plane_is_named(lab, fault):
    change, texts, words = CONTROL_PLANE[fault]
    with files(lab, texts), config_map(lab, "kubeadm-config", "ClusterConfiguration", change):
        before = lab.run("cp1", STATE).out
        code, told = try_control_plane(lab)
        assert lab.run("cp1", STATE).out == before
    assert (code, [word for word in words if word not in told]) == (1, []), told


SILENT_PLUGIN = """\
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - identity: {}
  - kms: {apiVersion: v2, name: silent, endpoint: "unix:///run/silent.sock"}
"""


def test_a_plugin_that_does_not_answer_stops_the_upgrade(lab):
    """The API server runs and never gets ready."""
    change = flag("apiServer", "encryption-provider-config", ENCRYPTION, ENCRYPTION)
    with files(lab, {ENCRYPTION: SILENT_PLUGIN}), config_map(lab, "kubeadm-config", "ClusterConfiguration", change):
        code, told = try_control_plane(lab)
    assert (code, "runs, but was not ready within" in told, "for want of kms" in told) == (1, True, True), told


def test_a_scheduler_that_schedules_nothing_stops_the_upgrade(lab):
    """It is healthy, but waits for an API that the emulated minor does not serve."""
    change = flag("scheduler", "feature-gates", "DRADeviceTaintRules=true")
    with config_map(lab, "kubeadm-config", "ClusterConfiguration", change):
        code, told = try_control_plane(lab, "emulated=1.36")
    assert (code, f"kube-scheduler {TO} runs, but was not ready within" in told) == (1, True), told


def test_a_damaged_image_is_named_and_the_advice_repairs_it(lab):
    """After a lost write, the binary has zeros in place of its code."""
    binaries = "/var/lib/containerd/*overlayfs/snapshots/*/fs/usr/local/bin/kube-scheduler"
    (binary,) = (file for file in lab.run("cp1", f"ls {binaries}").out.split() if TO in version_of(lab, file))
    lab.run("cp1", f"dd if=/dev/zero of={binary} bs=4096 seek=1 count=1024 conv=notrunc")
    code, told = try_control_plane(lab)
    assert (code, f"kube-scheduler {TO} crashed with SIGSEGV" in told) == (1, True), told
    lab.run("cp1", re.search(r"remove the image with '(.+?)'", told)[1])
    act(lab, "pull-images", TO, "registry.k8s.io", "none", "control-plane")
    code, told = try_control_plane(lab)
    assert (code, "Tried: etcd, API server" in told) == (0, True), told


def version_of(lab, binary):
    return lab.run("cp1", f"{binary} --version").out


# Pauses the trial's script until its scheduler is the leader, and then its API server until the scheduler has exited.
STALL = """
until [ "$(pgrep -cx kube-scheduler)" = 2 ]; do sleep 0.05; done
scheduler=$(pgrep -nx kube-scheduler) apiserver=$(pgrep -nx kube-apiserver)
script=$(ps -o ppid= -p $scheduler)
trap "kill -CONT $apiserver $script" EXIT
kill -STOP $script
until grep -qi 'successfully acquired lease' /proc/$scheduler/fd/2; do
    [ -e /proc/$scheduler/fd/2 ] && sleep 1 || exit
done
kill -STOP $apiserver
while [ -e /proc/$scheduler/fd/2 ]; do sleep 1; done
"""


def test_a_lease_that_expires_on_a_stalled_node_does_not_stop_the_upgrade(lab):
    with ThreadPoolExecutor(1) as pool:
        stall = pool.submit(lab.run, "cp1", STALL, limit=400)
        code, told = try_control_plane(lab)
        stall.result()
    assert (code, "restarting kube-scheduler" in told, "Tried: etcd, API server" in told) == (0, True, True), told


def test_events_may_have_an_etcd_of_their_own(lab):
    change = flag("apiServer", "etcd-servers-overrides", "/events#http://127.0.0.1:4001")
    with config_map(lab, "kubeadm-config", "ClusterConfiguration", change):
        code, told = try_control_plane(lab)
    assert (code, "not read: events, which --etcd-servers-overrides keeps elsewhere" in told) == (0, True), told


def test_an_etcd_with_a_quota_below_its_data_is_named(lab):
    """The running etcd has a higher quota than kubeadm-config, from which kubeadm writes the new manifest."""
    lower_quota = flag("etcd", "quota-backend-bytes", str(128 * 1024))
    with config_map(lab, "kubeadm-config", "ClusterConfiguration", lower_quota):
        code, told = try_control_plane(lab)
    assert (code, "rejects writes" in told, "database space exceeded" in told) == (1, True, True), told


def test_an_object_that_cannot_be_read_is_named(lab):
    key = "/registry/resourcequotas/default/broken"
    lab.run("cp1", f"{ETCDCTL} put {key} 'no object at all'")
    try:
        code, told = try_control_plane(lab)
    finally:
        lab.run("cp1", f"{ETCDCTL} del {key}")
    assert (code, key in told) == (1, True), told


def test_an_unreachable_webhook_is_no_problem(lab):
    hook = {
        "name": "strict.example.org",
        "clientConfig": {"service": {"namespace": "default", "name": "nobody", "path": "/"}},
        "rules": [{"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE", "UPDATE"], "resources": ["*/*"]}],
        "namespaceSelector": {"matchLabels": {"nobody": "has-this"}},
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
    body = {
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "strict"},
        "webhooks": [hook],
    }
    lab.api.must("POST", path, body)
    try:
        code, told = try_control_plane(lab)
    finally:
        lab.api.must("DELETE", f"{path}/strict", {})
    assert code == 0, told


def _gate(config: Any) -> None:
    config["featureGates"] = {"SidecarContainers": True}


DROP_IN = "/etc/systemd/system/kubelet.service.d/20-own.conf"
KUBELET = {
    "a gate in kubelet-config": (_gate, {}, ("SidecarContainers", "kubelet-config")),
    "cgroup v1 without a permission": (lambda config: config.pop("failCgroupV1"), {}, ("cgroup v1",)),
    "a flag in a drop-in": (
        same,
        {
            DROP_IN: (
                '[Service]\nEnvironment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml --boot-id-file=/x"'
            )
        },
        ("boot-id-file", DROP_IN),
    ),
}


@pytest.mark.parametrize("fault", KUBELET)
def test_a_setting_that_breaks_the_kubelet_is_named(lab, fault):
    change, texts, words = KUBELET[fault]
    with files(lab, texts), config_map(lab, "kubelet-config", "kubelet", change):
        lab.run("cp1", "systemctl daemon-reload")
        code, told = act(lab, "try-kubelet", TO, "none")
    lab.run("cp1", "systemctl daemon-reload")
    assert (code, [word for word in words if word not in told]) == (1, []), told


def test_a_healthy_kubelet_starts(lab):
    code, told = act(lab, "try-kubelet", TO, "none")
    assert (code, "accepts this node's flags and configuration" in told) == (0, True), told
