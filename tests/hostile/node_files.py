"""Payloads in files that node facts read: as file names and as values."""

from collections.abc import Iterator, Mapping, Sequence

from tests.support.node.etcd_member import MANIFEST
from tests.support.node.kubeconfigs import kubeconfig

FOLDERS = {
    "/etc/apt/sources.list.d": ".list",
    "/etc/kubernetes/manifests": "",
    "/etc/kubernetes/patches": "",
    "/var/lib/upgrade-cp/units": "/start",
    "/etc/containerd/certs.d": "",
    "/etc/ssh": "_key.pub",
    "/var/backups/upgrade-cp": "/SHA256SUMS",
}
# one file of each kind; a payload replaces VALUE
VALUES = {
    "/etc/os-release": "ID=VALUE\nVERSION_ID='VALUE'\n",
    "/var/lib/kubelet/config.yaml": "authentication:\n  x509:\n    clientCAFile: VALUE\n"
    "healthzBindAddress: VALUE\nhealthzPort: VALUE\nport: VALUE\n",
    "/var/lib/kubelet/kubeadm-flags.env": 'KUBELET_KUBEADM_ARGS="--container-runtime-endpoint=VALUE --x=VALUE"\n',
    "/etc/kubernetes/kubelet.conf": kubeconfig("https://VALUE", client_certificate="VALUE", client_key="VALUE"),
    "/etc/kubernetes/manifests/etcd.yaml": MANIFEST + "    - --advertise-client-urls=VALUE\n    - --name=VALUE\n",
    "/etc/kubernetes/manifests/kube-apiserver.yaml": "    - --advertise-address=VALUE\n    - --secure-port=VALUE\n"
    "    - --etcd-servers=VALUE\n    - --etcd-cafile=VALUE\n    - --etcd-certfile=VALUE\n    - --etcd-keyfile=VALUE\n",
    "/var/lib/upgrade-cp/fence": "VALUE\n",
    "/etc/apt/sources.list.d/x.list": "deb [trusted=yes] http://127.0.0.1:9/VALUE/v1.34/deb/ ./\n",
}
# the facts that read these files, except those that wait for network answers
ASKED = (
    "host",
    "identity",
    "packages",
    "manifests",
    "flags",
    "run",
    "last-output",
    "system",
    "external-etcd",
    "certificates",
    "backups",
)


def named(texts: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Path and content of a file named after each payload in each folder, where such a name is possible."""
    for folder, ending in FOLDERS.items():
        for text in texts:
            name = text.replace("/", "\\")
            if name not in {"", ".", ".."} and "\0" not in name and len(name.encode(errors="surrogateescape")) <= 200:
                yield f"{folder}/{name}{ending}", "deb http://127.0.0.1:9/v1.34/deb/ ./\naction x\n"


def valued(texts: Sequence[str]) -> Iterator[Mapping[str, str]]:
    """Sets of files by path. Each payload is the value in one of them."""
    for first in range(0, len(texts), len(VALUES)):
        yield {
            path: content.replace("VALUE", texts[(first + number) % len(texts)])
            for number, (path, content) in enumerate(VALUES.items())
        }
