"""What a rollback has to restore, in a form that can be compared."""

import json
from difflib import unified_diff

from tests.lab.lab import Lab

KUBE_SYSTEM = "/api/v1/namespaces/kube-system"
APPS = "/apis/apps/v1/namespaces/kube-system"
ON_NODES = (
    "tail -n +1 /etc/kubernetes/manifests/*.yaml /var/lib/kubelet/config.yaml; "
    # a flag that kubeadm has removed comes back at the end of the line
    "tr ' \"' '\\n\\n' </var/lib/kubelet/kubeadm-flags.env | sort; "
    "dpkg-query -W kubeadm kubelet kubectl; apt-mark showhold; cat /etc/apt/sources.list.d/kubernetes.list; "
    "kubelet --version; find / -xdev -name '.upgrade-cp-*'; ls -d /var/lib/upgrade-cp* || true"
)


def state(lab: Lab) -> str:
    """Manifests, packages, holds and repositories of all nodes, what a run leaves there, and kubeadm's objects in the
    API.
    """
    objects = {
        name: lab.api.get(f"{KUBE_SYSTEM}/configmaps/{name}")["data"] for name in ("kubeadm-config", "kubelet-config")
    }
    for collection, name in (("daemonsets", "kube-proxy"), ("deployments", "coredns")):
        # the list is empty if the add-on was deleted
        listed = lab.api.get(f"{APPS}/{collection}?fieldSelector=metadata.name%3D{name}")["items"]
        objects[name] = [add_on["spec"] for add_on in listed]
    nodes = (f"{node.name}:\n{lab.run(node.name, ON_NODES).out}" for node in lab.nodes)
    return "\n".join((json.dumps(objects, sort_keys=True, indent=1).replace("\\n", "\n"), *nodes))


def assert_restored(lab: Lab, before: str) -> None:
    """Check that the cluster is in this state again."""
    changes = "\n".join(unified_diff(before.splitlines(), state(lab).splitlines(), "before", "after", lineterm=""))
    assert not changes, changes
