"""A node whose kubeadm objects are saved and restored through a real API server."""

import json
from pathlib import Path

import pytest

from tests.node.manifests import manifest
from tests.world.real_api import api_server

BACKUP = "0123abcd-v1.37.3"
FOLDER = f"/var/backups/upgrade-cp/{BACKUP}"
CORE, APPS = "/api/v1/namespaces/kube-system", "/apis/apps/v1/namespaces/kube-system"
CONFIG_MAPS = ("kubeadm-config", "kubelet-config", "kube-proxy", "coredns")
# the API server knows its administrator by a token, not by a certificate
CURL = """\
#!/bin/sh
for word; do
    shift
    case $word in
        --cacert | --cert | --key) skip=yes ;;
        /dev/fd/*) ;;
        *) set -- "$@" "$word" ;;
    esac
done
exec /usr/bin/curl --insecure --header 'Authorization: Bearer admin' "$@"
"""
SAVE = f"""
set -e
lib=/srv/lib
. $lib/include.sh
include saved-objects
save_objects /saved
mkdir -p {FOLDER}
cd {FOLDER}
tar --create --file kubernetes.tar --directory /saved ./var
sha256sum kubernetes.tar >SHA256SUMS
"""


def workload(kind, name, label):
    """A DaemonSet or Deployment whose pods have this label."""
    container = {"name": name, "image": f"registry.example.com/{name}:v1.36.3"}
    template = {"metadata": {"labels": {"app": label}}, "spec": {"containers": [container]}}
    spec = {"selector": {"matchLabels": {"app": label}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


@pytest.fixture(scope="module")
def url(tmp_path_factory):
    with api_server(tmp_path_factory.mktemp("api")) as access:
        kubeconfig = json.loads(Path(access("admin").kubeconfig).read_text())
        yield kubeconfig["clusters"][0]["cluster"]["server"]


class Node:
    """A control plane, and its API server."""

    def __init__(self, machine, url):
        self.machine, self.url = machine, url

    def ask(self, method, path, body=None):
        """Send a request, and return the answer."""
        self.machine.write("/body", json.dumps(body or {}))
        # HTTP/2 streams break now and then when a GET has a body
        words = "--http1.1 --silent --header 'Content-Type: application/json' --data @/body"
        return json.loads(self.machine.must(f"curl {words} --request {method} {self.url}{path}"))

    def data(self, name):
        """What the ConfigMap holds; None when it is missing."""
        return self.ask("GET", f"{CORE}/configmaps/{name}").get("data")


@pytest.fixture
def node(bare, url):
    """A control plane with a backup of kubeadm's objects."""
    node = Node(bare, url)
    bare.write("/usr/local/bin/curl", CURL)
    address, _, port = url.removeprefix("https://").partition(":")
    flags = manifest("kube-apiserver", f"--advertise-address={address}", f"--secure-port={port}")
    bare.must("rm -rf /var/backups/upgrade-cp")
    bare.write("/etc/kubernetes/manifests/kube-apiserver.yaml", flags)
    bare.write("/etc/kubernetes/admin.conf", "")
    for name in CONFIG_MAPS:
        node.ask("DELETE", f"{CORE}/configmaps/{name}")
        node.ask("POST", f"{CORE}/configmaps", {"metadata": {"name": name}, "data": {"since": "before"}})
    for kind, name in (("DaemonSet", "kube-proxy"), ("Deployment", "coredns")):
        node.ask("DELETE", f"{APPS}/{kind.lower()}s/{name}")
        node.ask("POST", f"{APPS}/{kind.lower()}s", workload(kind, name, name))
    bare.must(SAVE)
    return node
