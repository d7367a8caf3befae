"""What a rollback has to restore, in a form that can be compared."""

from __future__ import annotations

import json

from tests.lab.lab import Lab

KUBE_SYSTEM = "/api/v1/namespaces/kube-system"
APPS = "/apis/apps/v1/namespaces/kube-system"
ON_NODES = (
    "sha256sum /etc/kubernetes/manifests/*.yaml /var/lib/kubelet/config.yaml /var/lib/kubelet/kubeadm-flags.env; "
    "dpkg-query -W kubeadm kubelet kubectl; apt-mark showhold; cat /etc/apt/sources.list.d/kubernetes.list; "
    "kubelet --version; find / -xdev -name '.upgrade-cp-*'; ls -d /var/lib/upgrade-cp* || true"
)


def state(lab: Lab):
    """Manifests, packages, holds and repositories of all nodes, what a run leaves there, and kubeadm's objects in the
    API.
    """
    objects = {
        name: lab.api.get(f"{KUBE_SYSTEM}/configmaps/{name}")["data"] for name in ("kubeadm-config", "kubelet-config")
    }
    objects |= {
        path: lab.api.get(f"{APPS}/{path}")["spec"] for path in ("daemonsets/kube-proxy", "deployments/coredns")
    }
    return json.dumps(objects, sort_keys=True), {node.name: lab.run(node.name, ON_NODES).out for node in lab.nodes}
