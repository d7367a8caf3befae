"""A real etcd and API server from kubeadm's manifests, on which the trial's actions run. Only images are stand-ins."""

import json
import shlex
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass

import yaml

from tests.node import real_etcd
from tests.node.manifests import in_container
from tests.support.lab_cache import cached_files
from tests.support.node.bundle import write_bundle
from tests.support.node.machine import Machine, Overlays, Result

FROM, TO = "v1.36.3", "v1.37.3"
KEEP = "/var/lib/upgrade-cp/keep-01234567"
MANIFESTS = "/etc/kubernetes/manifests"
PATCHES = "/etc/kubernetes/patches"
# The API server mounts this directory.
SETTINGS = "/etc/kubernetes/own"
KUBECTL = "kubectl --kubeconfig /etc/kubernetes/super-admin.conf"
ADDRESS = "10.99.0.11"
# Each image is a directory with the binaries of its minor.
_IMAGES = """
find_image_mounter() { :; }
release_images() { :; }
mount_image() { mount --bind "/images/$(echo "${1##*:}" | cut -d . -f 1,2)" "$2"; }
"""
_PORTS = {"etcd": 2379, "kube-apiserver": 6443, "kube-controller-manager": 10257, "kube-scheduler": 10259}
_INIT = {
    "apiVersion": "kubeadm.k8s.io/v1beta4",
    "kind": "InitConfiguration",
    "nodeRegistration": {"name": "cp1"},
    "localAPIEndpoint": {"advertiseAddress": ADDRESS},
}


def _cluster_configuration(flags: Mapping[str, str]) -> dict[str, object]:
    return {
        "apiVersion": "kubeadm.k8s.io/v1beta4",
        "kind": "ClusterConfiguration",
        "kubernetesVersion": FROM,
        "encryptionAlgorithm": "ECDSA-P256",
        "apiServer": {
            "extraArgs": [{"name": name, "value": value} for name, value in flags.items()],
            "extraVolumes": [{"name": "own", "hostPath": SETTINGS, "mountPath": SETTINGS, "readOnly": True}],
        },
    }


@dataclass(frozen=True)
class ControlPlane:
    """The node, and what an operator does there."""

    node: Machine

    def configure(self, flags: Mapping[str, str], **sections: object) -> None:
        """Set the API server's flags and other sections in kubeadm-config, from which the trial renders manifests."""
        configuration = _cluster_configuration(flags) | sections
        patch = json.dumps({"data": {"ClusterConfiguration": yaml.safe_dump(configuration)}})
        self.node.must(f"{KUBECTL} -n kube-system patch configmap kubeadm-config -p {shlex.quote(patch)}")

    def write_manifest(self, flags: Mapping[str, str]) -> None:
        """Set them in the live manifest. No kubelet restarts the API server."""
        self.node.write("/init", yaml.safe_dump_all([_INIT, _cluster_configuration(flags)]))
        self.node.must("kubeadm init phase control-plane apiserver --config /init")

    def restart(self, component: str) -> None:
        """Run the command of its manifest, as the kubelet would."""
        manifest = yaml.safe_load(self.node.file(f"{MANIFESTS}/{component}.yaml").read_text())
        command = in_container(*manifest["spec"]["containers"][0]["command"])
        port = _PORTS[component]
        listens = f"ss -Hltn sport = {port} | grep -q ."
        self.node.must(f"pkill -KILL -x {component[:15]}; while {listens}; do sleep 0.1; done")
        self.node.must(f"PATH=/usr/local/bin:/usr/bin {command} >/{component}.log 2>&1 &")
        self.node.must(f"for _ in $(seq 600); do {listens} && exit; sleep 0.1; done; tail /{component}.log; exit 1")

    def await_ready(self) -> None:
        ready = f"curl -sk --noproxy '*' https://{ADDRESS}:6443/readyz | grep -qx ok"
        self.node.must(f"for _ in $(seq 300); do {ready} && exit; sleep 0.5; done; tail /*.log; exit 1")

    def act(self, action: str, *arguments: str, keep: str = KEEP) -> Result:
        """Returns its output without the documents."""
        self.node.must(f"rm -f {keep}/tried-*; mkdir -p {keep}; ln -sf /images/v1.37/bin/kubeadm {keep}")
        done = self.node.run(f"UPGRADE_CP_KEEP={keep} sh /bundle/actions/{action}.sh {' '.join(arguments)}")
        lines = [line for line in done.text.splitlines() if not line.startswith("Document: ")]
        return Result(done.code, "\n".join(lines))

    def trial(self, keep: str = KEEP) -> Result:
        return self.act("try-control-plane", TO, "add-ons=stay", keep=keep)


def _install(node: Machine) -> None:
    node.must("rm -rf /etc/kubernetes /var/lib/kubelet /var/lib/etcd /var/backups")
    node.must(f"mkdir -p {SETTINGS} {PATCHES} /images /bundle; ip address add {ADDRESS}/32 dev lo")
    for version in (FROM, TO):
        binaries, image = cached_files(f"kubernetes-{version}-*/kubeadm")[0].parent, version.rpartition(".")[0]
        node.must(f"mkdir -p /images/{image}/bin && cp {binaries}/kube-[acs]* {binaries}/kubeadm /images/{image}/bin")
    for minor in ("3.6", "3.7"):
        node.must(f"mkdir -p /images/{minor}/bin && cp -L {real_etcd.built(minor)}/* /images/{minor}/bin")
    node.must("ln -f /images/v1.36/bin/* /images/3.6/bin/* /usr/local/bin/")
    node.must(f"ln -sf {binaries}/kubectl /usr/local/bin/")
    node.program("systemctl", "#!/bin/sh\n")
    write_bundle(node.file("/bundle"))
    with node.file("/bundle/lib/image-files.sh").open("a") as library:
        library.write(_IMAGES)


@contextmanager
def control_plane(overlays: Overlays, name: str) -> Iterator[ControlPlane]:
    with overlays.boot(name, offline=True) as node:
        _install(node)
        cluster = ControlPlane(node)
        cluster.write_manifest({})
        for phase in ("certs all", "kubeconfig all", "control-plane all", "etcd local"):
            node.must(f"kubeadm init phase {phase} --config /init")
        etcd_version = node.must("etcd --version").split()[2]
        node.must(f"sed -i 's,/etcd:.*,/etcd:{etcd_version}-0,' {MANIFESTS}/etcd.yaml")
        cluster.restart("etcd")
        cluster.restart("kube-apiserver")
        cluster.await_ready()
        node.must("kubeadm init phase upload-config kubeadm --config /init")
        yield cluster
