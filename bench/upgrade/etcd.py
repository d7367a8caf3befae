"""Prepares etcd before an upgrade is timed: its version and its amount of data."""

import base64
import os
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from bench.figures import MIB
from bench.upgrade import verify
from bench.upgrade.versions import TO
from tests.lab import minors, readiness
from tests.lab.lab import Lab
from tests.lab.until import until
from tests.lab.versions import Version

# the kubelet waits 70 s for its API server, which has no etcd during that time
LIMIT = 300
SECRET_BYTES = 256 * 1024


def fill(lab: Lab, mib: int) -> None:
    """Store this much random data in Secrets, which are as large as those of big Helm releases."""
    api = lab.api

    def create(number: int) -> None:
        data = {"random": base64.b64encode(os.urandom(SECRET_BYTES)).decode()}
        api.must("POST", "/api/v1/namespaces/default/secrets", {"metadata": {"name": f"fill-{number}"}, "data": data})

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(create, range(mib * MIB // SECRET_BYTES)))


def bring_to_minimum(lab: Lab) -> None:
    """Upgrade each member to the patch that the new minor requires, which kubernetes.io omits."""
    if lab.spec.source == Version.parse(TO).minor_name:
        return  # the cluster was created with the etcd of the new minor
    tag = f"{minors.ETCD_BEFORE[Version.parse(TO).minor_name]}-0"
    for node in lab.spec.control_plane_nodes:
        lab.run(node.name, rf"sed -i 's,\(image: .*/etcd:\).*,\1{tag},' /etc/kubernetes/manifests/etcd.yaml")
        until(f"etcd {tag} on {node.name}", LIMIT, partial(_missing, lab, node.name, tag))


def _missing(lab: Lab, name: str, tag: str) -> str:
    pods = lab.api.get(verify.SYSTEM_PODS)
    return "; ".join(filter(None, [*verify.wrong_static_pods(pods, [name], {"etcd": tag}), readiness.pods(pods)]))
