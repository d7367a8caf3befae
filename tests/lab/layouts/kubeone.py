"""What KubeOne 1.13 creates on Debian, with static workers and a CA bundle.

Unlike KubeOne, it installs no Canal, metrics-server or machine-controller, and node-local-dns only runs `pause`.
"""

from typing import Any

import yaml

from tests.lab import hardening
from tests.lab.api import MERGE
from tests.lab.errors import LabError
from tests.lab.host import run
from tests.lab.kubeadm import Overrides
from tests.lab.layouts.base import KUBERNETES, SYSTEM_APPS, Layout, name_value_list
from tests.lab.spec import Node

PKI = f"{KUBERNETES}/pki"
CA_BUNDLE = "/etc/kubeone/certs"
CERT_FILE = "/etc/ssl/certs/ca-certificates.crt"
CONTROLLER_MANAGER = f"{KUBERNETES}/manifests/kube-controller-manager.yaml"
VOLUME_PLUGINS = "/var/lib/kubelet/volumeplugins"
CIPHERS = (
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
)
ADMISSION_PLUGINS = (
    "NamespaceLifecycle,LimitRanger,ServiceAccount,TaintNodesByCondition,NodeRestriction,PodSecurity,Priority,"
    "DefaultTolerationSeconds,DefaultStorageClass,StorageObjectInUseProtection,PersistentVolumeClaimResize,"
    "RuntimeClass,CertificateApproval,CertificateSigning,CertificateSubjectRestriction,DefaultIngressClass,"
    "MutatingAdmissionWebhook,ValidatingAdmissionPolicy,ValidatingAdmissionWebhook,ResourceQuota"
)
API_SERVER_FLAGS = {
    "enable-admission-plugins": ADMISSION_PLUGINS,
    "endpoint-reconciler-type": "lease",
    "kubelet-certificate-authority": f"{PKI}/ca.crt",
    "profiling": "false",
    "request-timeout": "1m",
    "service-node-port-range": "30000-32767",
    "tls-cipher-suites": ",".join(("TLS_AES_128_GCM_SHA256", *CIPHERS, "TLS_RSA_WITH_AES_128_CBC_SHA")),
}
CONTROLLER_MANAGER_FLAGS = {
    "flex-volume-plugin-dir": VOLUME_PLUGINS,
    "profiling": "false",
    "terminated-pod-gc-threshold": "1000",
}
# etcd 3.7 has removed both
EXPERIMENTAL_ETCD_FLAGS = {"experimental-compact-hash-check-enabled": "true", "experimental-corrupt-check-time": "240m"}
ETCD_ENVIRONMENT = {
    "ETCDCTL_CACERT": f"{PKI}/etcd/ca.crt",
    "ETCDCTL_CERT": f"{PKI}/etcd/healthcheck-client.crt",
    "ETCDCTL_KEY": f"{PKI}/etcd/healthcheck-client.key",
    "ETCDCTL_ENDPOINTS": "https://127.0.0.1:2379",
}
KUBELET = {
    "containerLogMaxFiles": 5,
    "containerLogMaxSize": "100Mi",
    "serverTLSBootstrap": True,
    "tlsCipherSuites": CIPHERS,
}
LOCK_DOWN = f"""
apt-mark hold containerd
rm -f {KUBERNETES}/super-admin.conf
units=/lib/systemd/system
chmod 700 $units/kubelet.service.d
chmod 600 $units/kubelet.service $units/kubelet.service.d/* /var/lib/kubelet/config.yaml
chmod 600 /etc/cni/net.d/* /etc/containerd/config.toml
find {PKI} -name '*.crt' -exec chmod 600 {{}} +
"""
DNS = {"matchLabels": {"k8s-app": "kube-dns"}}
UNINITIALIZED = {"key": "node.cloudprovider.kubernetes.io/uninitialized", "value": "true", "effect": "NoSchedule"}


class KubeOne(Layout):
    def prepare(self) -> None:
        flags = [f"--{name}={value}" for name, value in EXPERIMENTAL_ETCD_FLAGS.items()]
        if run([self.release.etcd / "etcd", *flags, "--version"], check=False).code:
            raise LabError(
                f"the etcd of {self.spec.version} does not accept KubeOne's flags; "
                "use a version before v1.37, and do not build it from the source of a later minor"
            )
        for node in self.spec.nodes:
            self._write(node, "/etc/kubeone/proxy-env", "", 0o644)
            self._write(node, "/etc/crictl.yaml", f"runtime-endpoint: unix://{self.spec.socket}\n", 0o644)
        for node in self.spec.control_plane_nodes:
            self._run(node, f"install -D -m 644 -t {CA_BUNDLE} {CERT_FILE}")

    def overrides(self, node: Node) -> Overrides:
        etcd = {
            "extraArgs": name_value_list({**EXPERIMENTAL_ETCD_FLAGS, "cipher-suites": ",".join(CIPHERS)}),
            "extraEnvs": name_value_list(ETCD_ENVIRONMENT),
        }
        cluster = {
            "apiServer": {"extraArgs": name_value_list(API_SERVER_FLAGS)},
            "controllerManager": {"extraArgs": name_value_list(CONTROLLER_MANAGER_FLAGS)},
            "scheduler": {"extraArgs": name_value_list({"profiling": "false"})},
            "etcd": {"local": etcd},
        }
        flags = {"node-ip": node.address, "pod-max-pids": "-1", "volume-plugin-dir": VOLUME_PLUGINS}
        return Overrides(cluster, KUBELET, {"kubeletExtraArgs": name_value_list(flags)})

    def finish(self) -> None:
        hardening.approve_serving_certificates(self.spec, self._api)
        for node in self.spec.nodes:
            self._run(node, LOCK_DOWN)
            labels = {"v1.kubeone.io/operating-system": "debian"}
            self._api.must("PATCH", f"/api/v1/nodes/{node.name}", {"metadata": {"labels": labels}}, MERGE)
        self._edit_coredns()
        self._create_add_ons()
        for node in self.spec.control_plane_nodes:
            self._mount_ca_bundle(node)

    def _mount_ca_bundle(self, node: Node) -> None:
        """Edit the controller manager's manifest without kubeadm, and wait until it runs with the edit."""
        pod = yaml.safe_load(self._path(node, CONTROLLER_MANAGER).read_text())
        (container,) = pod["spec"]["containers"]
        container.setdefault("env", []).extend(name_value_list({"SSL_CERT_FILE": CERT_FILE}))
        (volume,) = (volume for volume in pod["spec"]["volumes"] if volume["name"] == "ca-certs")
        volume["hostPath"]["path"] = CA_BUNDLE
        self._write(node, CONTROLLER_MANAGER, yaml.safe_dump(pod))
        self._run(node, 'until grep -qs SSL_CERT_FILE "/proc/$(pgrep -n ^kube-controller)/environ"; do sleep 1; done')

    def _edit_coredns(self) -> None:
        term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": DNS}
        spread = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 10, "podAffinityTerm": term}]}
        patch = [
            {"op": "add", "path": "/spec/template/spec/tolerations/-", "value": UNINITIALIZED},
            {"op": "add", "path": "/spec/template/spec/affinity", "value": {"podAntiAffinity": spread}},
        ]
        path = f"{SYSTEM_APPS}/deployments/coredns?fieldManager=kubeone"
        self._api.must("PATCH", path, patch, "application/json-patch+json")

    def _create_add_ons(self) -> None:
        budget = _add_on("coredns", "coredns-pdb", {"maxUnavailable": 1, "selector": DNS})
        self._api.must("POST", "/apis/policy/v1/namespaces/kube-system/poddisruptionbudgets", budget)
        labels = {"k8s-app": "node-local-dns"}
        pause = next(image for image in self.release.images if "/pause:" in image)
        pod = {
            "hostNetwork": True,
            "tolerations": [{"operator": "Exists"}],
            "containers": [{"name": "node-cache", "image": pause}],
        }
        spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
        self._api.must("POST", f"{SYSTEM_APPS}/daemonsets", _add_on("node-local-dns", "nodelocaldns", spec))


def _add_on(name: str, add_on: str, spec: dict[str, Any]) -> dict[str, Any]:
    return {"metadata": {"name": name, "labels": {"kubeone.io/addon": add_on}}, "spec": spec}
