"""The layout of Kubernetes' own documentation, and the points at which another one can differ from it."""

import shutil
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.lab import machine
from tests.lab.api import Api
from tests.lab.cache import Cache
from tests.lab.host import run
from tests.lab.images import Image
from tests.lab.kubeadm import Overrides
from tests.lab.minors import Release
from tests.lab.packages import FAMILIES
from tests.lab.place import Place
from tests.lab.spec import Node, Spec
from tests.lab.ssh import Ssh
from tests.lab.until import until

KUBERNETES = "/etc/kubernetes"
SYSTEM = "/api/v1/namespaces/kube-system"
SYSTEM_APPS = "/apis/apps/v1/namespaces/kube-system"
LIMIT = 300
# the third address of the Service subnet, where kubeadm would use the tenth
CLUSTER_DNS = "10.101.0.3"


@dataclass(frozen=True)
class Layout:
    """Creates a cluster with `release`. The lab calls the public methods in the order in which they are listed."""

    place: Place
    spec: Spec
    cache: Cache
    release: Release

    @staticmethod
    def root_file_system(_cache: Cache, nodes: Path, /) -> Path:
        """Add the layout's software to the nodes' root file system."""
        return nodes

    @staticmethod
    def images(_cache: Cache, _debian: Path, _nodes: Path, /) -> list[Image]:
        """Build the images of add-ons, given the root file systems of plain Debian and of the nodes."""
        return []

    def files(self) -> dict[str, bytes]:
        """The files that a new node needs to install Kubernetes, by path."""
        return FAMILIES[self.spec.packages].files(self.place, self.spec)

    def prepare(self) -> None:
        """Change the booted nodes before Kubernetes is installed."""

    def install_script(self, node: Node) -> str:  # noqa: ARG002 - other layouts need the node
        """The script that installs Kubernetes on a node."""
        return f"version={self.spec.version.number}\n{FAMILIES[self.spec.packages].INSTALL}"

    def overrides(self, node: Node) -> Overrides:  # noqa: ARG002 - other layouts need the node
        """Additional settings for `kubeadm init` or `kubeadm join` on a node."""
        return Overrides()

    def install_pod_network(self) -> None:
        """Install a CNI plugin after all nodes have joined, if `Spec.has_own_cni`."""

    def finish(self) -> None:
        """Change nodes and API objects after all nodes are Ready."""

    @property
    def _api(self) -> Api:
        return Api(self.place.kubeconfig)

    def _apply(self, manifest: str) -> None:
        self._kubectl("apply", "--server-side", "--filename=-", stdin=manifest)

    def _kubectl(self, *words: str, stdin: str = "", limit: float = LIMIT) -> None:
        """Retry until it succeeds, because etcd times out now and then while the cluster starts."""
        argv = [self.place.kubectl, "--kubeconfig", self.place.kubeconfig, *words]

        def failure() -> str:
            done = run(argv, stdin=stdin, limit=limit, check=False)
            return f"exit {done.code}: {done.err}" if done.code else ""

        until(f"kubectl {words[0]}", limit, failure, every=2)

    def _run(self, node: Node, script: str) -> str:
        return Ssh(self.place).run(node.name, f"set -eu\n{script}", limit=LIMIT).out

    def _path(self, node: Node, path: str) -> Path:
        """Where this machine sees a file of the node. The path must not lead through an absolute link."""
        return machine.root(self.place, node) / path.lstrip("/")

    def _write(self, node: Node, path: str, text: str, mode: int = 0o600) -> None:
        """Replace a file atomically. The kubelet ignores the hidden temporary file."""
        file = self._path(node, path)
        file.parent.mkdir(parents=True, exist_ok=True)
        temporary = file.with_name(f".{file.name}")
        temporary.write_text(text)
        temporary.chmod(mode)
        temporary.rename(file)

    def _install_binary(self, node: Node, binary: Path, name: str) -> None:
        shutil.copy(binary, self._path(node, f"/usr/local/bin/{name}"))

    def _rename_dns_service(self) -> None:
        """Replace the Service kube-dns with one named coredns, at CLUSTER_DNS."""
        old = self._api.get(f"{SYSTEM}/services/kube-dns")
        self._api.must("DELETE", f"{SYSTEM}/services/kube-dns")
        metadata = {"name": "coredns", "labels": old["metadata"]["labels"]}
        spec = {**old["spec"], "clusterIP": CLUSTER_DNS, "clusterIPs": [CLUSTER_DNS]}
        self._api.must("POST", f"{SYSTEM}/services", {"metadata": metadata, "spec": spec})


def name_value_list(values: Mapping[str, str]) -> list[dict[str, Any]]:
    """The form of kubeadm's extraArgs and of a container's env."""
    return [{"name": name, "value": value} for name, value in values.items()]
