"""Settings of a hardened cluster, `Spec(hardened=True)`. Nothing here has side effects.

`--anonymous-auth=false` needs more than the flag. kubeadm's probes of kube-apiserver and haproxy's checks of
`/readyz` would get 401, and a joining node could not read cluster-info. kubeadm's own waits send credentials
(util/apiclient/wait.go).

An AuthenticationConfiguration that exempts the health endpoints (KEP 4633) would keep the probes working. Here the
probes are patched, because then every kubeadm has to apply the patches: the kubelet kills an API server without them.
haproxy sends a certificate of the cluster's CA, so it can still check `/readyz`.

Such a cluster does not recover from a snapshot. After all nodes have rebooted, kube-proxy needs a new token, which the
webhook must admit, but the webhook's Service is unreachable without kube-proxy.
"""

from collections.abc import Mapping

from tests.lab import guard
from tests.lab.images import Image
from tests.lab.spec import API_PORT, GATEWAY, Node, Role

Object = Mapping[str, object]

# with imageRepository all images are in one directory, CoreDNS too
REGISTRY = "registry.lab.example"
REPOSITORY = "kubernetes"
PATCHES = "/etc/kubernetes/patches"
DISCOVERY = "/root/discovery.conf"
TAINT = {"key": "dedicated", "value": "apps", "effect": "NoSchedule"}
CLUSTER: Object = {
    "imageRepository": f"{REGISTRY}/{REPOSITORY}",
    "apiServer": {
        "extraArgs": [{"name": "anonymous-auth", "value": "false"}],
        "certSANs": [GATEWAY],  # the operator's machine cannot resolve the endpoint's name
    },
}
KUBELET: Object = {"serverTLSBootstrap": True}

# one strategic, one merge and one JSON patch; the running cluster shows whether each was applied
PODS_AT_MOST = 90
REQUEST = "60m"
ANNOTATION = "lab.example/patched"
_BY_PORT = {"httpGet": None, "tcpSocket": {"port": API_PORT}}
PATCH_FILES: Mapping[str, object] = {
    "kube-apiserver+strategic.json": {
        "spec": {
            "containers": [
                {
                    "name": "kube-apiserver",
                    "resources": {"requests": {"cpu": REQUEST}},
                    **dict.fromkeys(("livenessProbe", "readinessProbe", "startupProbe"), _BY_PORT),
                }
            ]
        }
    },
    "kubeletconfiguration+merge.json": {"maxPods": PODS_AT_MOST},
    "etcd+json.json": [{"op": "add", "path": f"/metadata/annotations/{ANNOTATION.replace('/', '~1')}", "value": "yes"}],
}

NAME = "guard"
NAMESPACE = "/api/v1/namespaces"
WEBHOOK = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
BUDGET = "/apis/policy/v1/namespaces/kube-system/poddisruptionbudgets"
DNS = {"k8s-app": "kube-dns"}


def own(image: Image) -> Image:
    """The image under its name in imageRepository."""
    return image._replace(name=f"{REPOSITORY}/{image.name.rpartition('/')[2]}")


def registration(node: Node) -> Object:
    """Registration options of a node. Workers have a taint that reserves them for applications."""
    return {"taints": [TAINT]} if node.role is Role.WORKER else {}


def objects(authority: str) -> list[tuple[str, Object]]:
    """Objects that an administrator adds, in order. `authority` is the CA that signed the webhook's certificate."""
    return [
        (BUDGET, {"metadata": {"name": "coredns"}, "spec": {"minAvailable": 1, "selector": {"matchLabels": DNS}}}),
        (NAMESPACE, {"metadata": {"name": NAME}}),
        (f"{NAMESPACE}/{NAME}/services", _service()),
        (f"/apis/discovery.k8s.io/v1/namespaces/{NAME}/endpointslices", _endpoints()),
        (WEBHOOK, _webhook(authority)),
    ]


def _service() -> Object:
    """Has no selector, as the webhook's server runs outside the cluster."""
    return {"metadata": {"name": NAME}, "spec": {"ports": [{"port": 443, "targetPort": guard.PORT}]}}


def _endpoints() -> Object:
    return {
        "metadata": {"name": NAME, "labels": {"kubernetes.io/service-name": NAME}},
        "addressType": "IPv4",
        "endpoints": [{"addresses": [GATEWAY], "conditions": {"ready": True}}],
        "ports": [{"port": guard.PORT}],
    }


def _webhook(authority: str) -> Object:
    """Applies to everything in kube-system. Nothing there can be changed while the webhook is unavailable."""
    every = {"apiGroups": ["*"], "apiVersions": ["*"], "resources": ["*/*"], "scope": "Namespaced"}
    return {
        "metadata": {"name": NAME},
        "webhooks": [
            {
                "name": "guard.lab.example",
                "clientConfig": {"service": {"namespace": NAME, "name": NAME}, "caBundle": authority},
                "rules": [{**every, "operations": ["CREATE", "UPDATE", "DELETE"]}],
                "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}},
                "failurePolicy": "Fail",
                "sideEffects": "None",
                "admissionReviewVersions": ["v1"],
            }
        ],
    }
