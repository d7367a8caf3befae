"""Turns a cluster with one control plane node into that of a regulated company.

It gets KMS v2 from a static pod, OIDC, a blocking audit webhook, an authorization webhook that denies every request
while it is unreachable, and a LimitRange in kube-system. The webhooks and the issuer run outside of the cluster.
"""

import shlex
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import yaml

from tests.lab import authority, images, minors, registry
from tests.lab.api import MERGE
from tests.lab.lab import Lab
from tests.lab.spec import GATEWAY

SOURCE = Path(__file__).parent / "files/company.go"
ADDRESS = f"{GATEWAY}:9444"
SETTINGS, KMS_DIRECTORY = "/etc/kubernetes/company", "/var/run/kms"
KUBE_SYSTEM = "/api/v1/namespaces/kube-system"
_CONFIG = "apiserver.config.k8s.io/v1"
_CA = f"{SETTINGS}/ca.crt"
_FLAGS = {
    "encryption-provider-config": f"{SETTINGS}/encryption.yaml",
    "authorization-config": f"{SETTINGS}/authorization.yaml",
    "audit-policy-file": f"{SETTINGS}/audit-policy.yaml",
    "audit-webhook-config-file": f"{SETTINGS}/audit.conf",
    "audit-webhook-mode": "blocking",
    "oidc-issuer-url": f"https://{ADDRESS}",
    "oidc-client-id": "kubernetes",
    "oidc-groups-claim": "groups",
    "oidc-ca-file": _CA,
}


@contextmanager
def regulated(lab: Lab, directory: Path) -> Iterator[Path]:
    """Yields a kubeconfig that logs in with OIDC. `directory` also gets requests.log, from the company's services."""
    module = minors.USUAL_MODULE
    binary = minors.tools(lab.cache, "company", module, minors.STRIPPED, SOURCE) / "company"
    registry.push(images.image(lab.cache, "company", "lab", images.Content("/company", {"company": binary})))
    pair = authority.pair(lab.place, "company", f"IP:{GATEWAY}")
    with (
        (directory / "requests.log").open("w") as log,
        subprocess.Popen([binary, "https", ADDRESS, pair], stdout=log) as services,
    ):
        try:
            for node in lab.nodes:
                _start_kms_plugin(lab, node.name)
            _configure_api_server(lab)
            limits = [{"type": "Container", "default": {"memory": "256Mi"}, "defaultRequest": {"memory": "32Mi"}}]
            limit_range = {"metadata": {"name": "defaults"}, "spec": {"limits": limits}}
            lab.api.must("POST", f"{KUBE_SYSTEM}/limitranges", limit_range)
            yield _login(lab, directory / "oidc.conf")
        finally:
            services.kill()


def kms_history(lab: Lab, node: str) -> list[str]:
    """What the copies of the plugin have recorded: `start`, `stop`, and `overlap` if another copy was running."""
    return lab.run(node, f"cat {KMS_DIRECTORY}/history").out.split()


def _write(lab: Lab, node: str, path: str, text: str) -> None:
    lab.run(node, f"mkdir -p {Path(path).parent} && printf %s {shlex.quote(text)} >{path}")


def _start_kms_plugin(lab: Lab, node: str) -> None:
    """The pod has no resources, so a LimitRange changes the QoS class of its next mirror pod."""
    container = {
        "name": "plugin",
        "image": f"{images.SOURCE_REGISTRY}company:lab",
        "args": ["kms", KMS_DIRECTORY],
        "volumeMounts": [{"name": "socket", "mountPath": KMS_DIRECTORY}],
    }
    volume = {"name": "socket", "hostPath": {"path": KMS_DIRECTORY, "type": "DirectoryOrCreate"}}
    spec = {"hostNetwork": True, "containers": [container], "volumes": [volume]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "kms", "namespace": "kube-system"}, "spec": spec}
    _write(lab, node, "/etc/kubernetes/manifests/kms.yaml", yaml.safe_dump(pod))
    lab.run(node, f"until [ -S {KMS_DIRECTORY}/kms.sock ]; do sleep 0.2; done")


def _webhook_kubeconfig(path: str) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "webhook",
        "contexts": [{"name": "webhook", "context": {"cluster": "company"}}],
        "clusters": [
            {"name": "company", "cluster": {"server": f"https://{ADDRESS}{path}", "certificate-authority": _CA}}
        ],
    }


def _settings() -> dict[str, dict[str, Any]]:
    kms = {"apiVersion": "v2", "name": "company", "endpoint": f"unix://{KMS_DIRECTORY}/kms.sock"}
    encrypted = {"resources": ["secrets"], "providers": [{"kms": kms}, {"identity": {}}]}
    webhook = {
        "timeout": "3s",
        "failurePolicy": "Deny",
        "subjectAccessReviewVersion": "v1",
        "connectionInfo": {"type": "KubeConfigFile", "kubeConfigFile": f"{SETTINGS}/authorization.conf"},
    }
    authorizers = [
        {"name": "node", "type": "Node"},
        {"name": "company", "type": "Webhook", "webhook": webhook},
        {"name": "rbac", "type": "RBAC"},
    ]
    audit_rules = [{"level": "None", "nonResourceURLs": ["/readyz*", "/livez*"]}, {"level": "Metadata"}]
    return {
        "encryption.yaml": {"apiVersion": _CONFIG, "kind": "EncryptionConfiguration", "resources": [encrypted]},
        "authorization.yaml": {"apiVersion": _CONFIG, "kind": "AuthorizationConfiguration", "authorizers": authorizers},
        "authorization.conf": _webhook_kubeconfig("/authorize"),
        "audit-policy.yaml": {"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": audit_rules},
        "audit.conf": _webhook_kubeconfig("/audit"),
    }


def _configure_api_server(lab: Lab) -> None:
    """Edit kubeadm-config as a person would, including a `readOnly: false`, and let kubeadm write the manifest."""
    _write(lab, "cp1", _CA, authority.certificate_of(lab.place).read_text())
    for name, document in _settings().items():
        _write(lab, "cp1", f"{SETTINGS}/{name}", yaml.safe_dump(document))
    config_map = f"{KUBE_SYSTEM}/configmaps/kubeadm-config"
    cluster = yaml.safe_load(lab.api.get(config_map)["data"]["ClusterConfiguration"])
    server = cluster["apiServer"] = cluster.get("apiServer") or {}
    server.setdefault("extraArgs", []).extend({"name": name, "value": value} for name, value in _FLAGS.items())
    server["extraVolumes"] = [
        {"name": "company", "hostPath": SETTINGS, "mountPath": SETTINGS, "readOnly": True},
        {"name": "kms", "hostPath": KMS_DIRECTORY, "mountPath": KMS_DIRECTORY, "readOnly": False},
    ]
    lab.api.must("PATCH", config_map, {"data": {"ClusterConfiguration": yaml.safe_dump(cluster)}}, MERGE)
    endpoint = {"advertiseAddress": lab.spec.node("cp1").address}
    init = {"apiVersion": cluster["apiVersion"], "kind": "InitConfiguration", "localAPIEndpoint": endpoint}
    _write(lab, "cp1", "/root/regulated.yaml", yaml.safe_dump_all([init, cluster]))
    # the old API server would wait for its watches for the whole grace period
    lab.run(
        "cp1", "kubeadm init phase control-plane apiserver --config /root/regulated.yaml && pkill -9 kube-apiserver"
    )
    lab.run("cp1", "until pgrep -f '^kube-apiserver .*--audit-webhook-mode'; do sleep 0.5; done")
    lab.wait_ready()
    lab.wait_settled()


def _login(lab: Lab, kubeconfig: Path) -> Path:
    binding = {
        "metadata": {"name": "platform"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "Group", "name": "platform"}],
    }
    lab.api.must("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding)
    ca = str(authority.certificate_of(lab.place))
    plugin = {
        "apiVersion": "client.authentication.k8s.io/v1",
        "interactiveMode": "Never",
        "command": "curl",
        "args": ["--fail", "--silent", "--noproxy", "*", "--cacert", ca, f"https://{ADDRESS}/credential"],
    }
    config = yaml.safe_load(lab.kubeconfig.read_text())
    config["users"][0]["user"] = {"exec": plugin}
    kubeconfig.write_text(yaml.safe_dump(config))
    return kubeconfig
