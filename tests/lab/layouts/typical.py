"""What most production clusters run, in place of the lab's own parts.

- Nodes like Ubuntu's (like_ubuntu.py).
- flannel with VXLAN as a DaemonSet, in place of the bridge plugin and static routes.
- metrics-server, which registers an APIService, and a HorizontalPodAutoscaler that uses it.
- Flux's kustomize-controller, which applies add_ons/workloads.yaml and reverts changes to it.

Unlike Calico and Cilium, flannel does not look pods up in the API. Its CNI binary is from containernetworking/plugins
v0.9.1. source-controller does not run, so the lab serves the archive and writes the GitRepository's status.
"""

import yaml

from tests.lab.add_ons import flux_source, images, manifests
from tests.lab.api import MERGE, Api
from tests.lab.layouts.base import LIMIT, SYSTEM, Layout
from tests.lab.place import Place
from tests.lab.until import until

AUTOSCALER = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers/queue"


class Typical(Layout):
    images = staticmethod(images.build)

    def install_pod_network(self) -> None:
        self._apply(manifests.flannel(self.place.kubectl))

    def finish(self) -> None:
        self._remove_shared_resolv_conf()
        self._apply(manifests.metrics_server(self.place.kubectl))
        self._apply(manifests.flux(self.place.kubectl))
        self._kubectl("wait", "--for=condition=Established", "crds", "--all", f"--timeout={LIMIT}s")
        if self.spec.workloads:
            deploy_workloads(self.place, self._api)

    def _remove_shared_resolv_conf(self) -> None:
        """Since v1.37.1, `kubeadm init` sets resolvConf only in the files of nodes (kubernetes/kubernetes#141627)."""
        path = f"{SYSTEM}/configmaps/kubelet-config"
        config = yaml.safe_load(self._api.get(path)["data"]["kubelet"])
        config.pop("resolvConf", None)
        self._api.must("PATCH", path, {"data": {"kubelet": yaml.safe_dump(config)}}, MERGE)


def deploy_workloads(place: Place, api: Api) -> None:
    """Let Flux create the workloads, and wait until the HorizontalPodAutoscaler works."""
    flux_source.publish(place, api)
    until("Flux has applied the workloads", LIMIT, lambda: flux_source.not_applied(api), every=2)
    until("the HorizontalPodAutoscaler has metrics", LIMIT, lambda: _no_metrics(api), every=2)


def _no_metrics(api: Api) -> str:
    conditions = api.get(AUTOSCALER).get("status", {}).get("conditions", [])
    active = any(one["type"] == "ScalingActive" and one["status"] == "True" for one in conditions)
    return "" if active else f"its conditions are {conditions}"
