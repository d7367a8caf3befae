"""A cluster with a CNI plugin that looks pods up in the API, and with an operator that manages a database.

- Nodes like Ubuntu's (like_ubuntu.py).
- Cilium with VXLAN, beside kube-proxy. Its operator taints nodes whose agent is not ready.
- CloudNativePG with its webhooks and PodDisruptionBudgets, and three instances on local volumes.

It needs three workers. Cilium runs without Envoy and Hubble, and attaches nothing to cgroups.
"""

from pathlib import Path

from tests.lab.add_ons import cilium, cloudnative_pg
from tests.lab.api import Api
from tests.lab.cache import Cache
from tests.lab.images import Image
from tests.lab.layouts.base import Layout
from tests.lab.until import until

# Each agent compiles its datapath, and the instances are created one after another.
LIMIT = 900
# The agent's volumes need shared mounts, which systemd sets up only outside containers.
SHARED_MOUNTS = b"[Service]\nExecStartPre=mount --make-shared /sys\nExecStartPre=mount --make-shared /run\n"


class Cilium(Layout):
    @staticmethod
    def images(cache: Cache, debian: Path, _nodes: Path) -> list[Image]:
        return [*cilium.build(cache, debian), *cloudnative_pg.build(cache, debian)]

    def files(self) -> dict[str, bytes]:
        return super().files() | {"etc/systemd/system/containerd.service.d/shared-mounts.conf": SHARED_MOUNTS}

    def install_pod_network(self) -> None:
        self._apply(cilium.manifest(self.cache, self.spec.version))
        self._kubectl("rollout", "status", "--namespace=kube-system", "daemonset/cilium", limit=LIMIT)

    def finish(self) -> None:
        for node in self.spec.worker_nodes:
            self._run(node, f"mkdir -p {cloudnative_pg.VOLUME}")
        self._apply(cloudnative_pg.operator_manifest())
        self._kubectl("rollout", "status", "--namespace=cnpg-system", "deployment")
        self._apply(cloudnative_pg.database_manifest(node.name for node in self.spec.worker_nodes))
        until("the database", LIMIT, lambda: unready_instances(self._api), every=2)


def unready_instances(api: Api) -> str:
    """What the database lacks, or an empty string."""
    database = api.get(cloudnative_pg.CLUSTER)
    ready, wanted = database.get("status", {}).get("readyInstances", 0), database["spec"]["instances"]
    return "" if ready == wanted else f"{ready} of {wanted} instances are ready"
